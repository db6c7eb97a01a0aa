package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os/exec"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/ptr"
)

// The headers of client-go 0.36 and kubectl. The typed and metadata clients of 0.32 send the same ones.
const (
	acceptJSON     = "application/json"
	acceptProtobuf = "application/vnd.kubernetes.protobuf,application/json"
	acceptMetadata = "application/vnd.kubernetes.protobuf;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1," +
		"application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json"
	acceptTable = "application/json;as=Table;v=v1;g=meta.k8s.io," +
		"application/json;as=Table;v=v1beta1;g=meta.k8s.io,application/json"
)

// The peer collects its garbage about once in ten short lists. A turn has enough CPU time for several collections.
const peerTurnMs = 1500

var fromCache = metav1.ListOptions{ResourceVersion: "0"}

type request struct {
	name string
	turn func(s *side) (cpuMs float64)
}

func expectAll(count int) {
	if count != *objects {
		log.Fatalf("a list has %d objects instead of %d", count, *objects)
	}
}

// download does not decode the list. That would take many times as long as the request, and idle servers use CPU time.
func (o *subject) download(accept string, gzip bool) func(s *side) {
	return func(s *side) {
		client := s.plain
		if gzip {
			client = s.client
		}

		request := client.RESTClient().Get().AbsPath(o.path(listed)).Param("resourceVersion", "0")
		body := must(request.SetHeader("Accept", accept).Stream(ctx))
		must(io.Copy(io.Discard, body))
		check(body.Close())
	}
}

func listTyped(s *side) {
	expectAll(len(must(s.client.CoreV1().Pods(listed).List(ctx, fromCache)).Items))
}

func listMetadata(s *side) {
	pods := must(metadata.NewForConfig(s.config)).Resource(corev1.SchemeGroupVersion.WithResource("pods"))
	expectAll(len(must(pods.Namespace(listed).List(ctx, fromCache)).Items))
}

func (o *subject) kubectlGet(s *side) {
	command := exec.Command(*kubectl, "--kubeconfig", s.kubeconfig, "get", o.plural, "-n", listed, "--no-headers")
	expectAll(bytes.Count(must(command.Output()), []byte("\n")))
}

// stoppingStore stops its reflector when that has all objects.
type stoppingStore struct {
	cache.Store
	stop chan struct{}
}

func (s stoppingStore) Replace(all []any, _ string) error {
	expectAll(len(all))
	close(s.stop)
	return nil
}

func startInformer(s *side) {
	source := &cache.ListWatch{
		ListFunc: func(metav1.ListOptions) (runtime.Object, error) {
			return nil, errors.New("the streaming list has failed")
		},
		WatchFunc: func(options metav1.ListOptions) (watch.Interface, error) {
			return s.client.CoreV1().Pods(listed).Watch(ctx, options)
		},
	}
	store := stoppingStore{cache.NewStore(cache.MetaNamespaceKeyFunc), make(chan struct{})}
	reflector := cache.NewReflector(source, &corev1.Pod{}, store, 0)
	reflector.UseWatchList = ptr.To(true) // the default from 0.35 on
	check(reflector.ListAndWatch(store.stop))
}

// listRequests returns the repeated list, and the first one after a change.
func (o *subject) listRequests(name string, list func(s *side)) []request {
	prepare := func(s *side) {
		o.fill(s, listed)
		s.once(name, func() { list(s) }) // connections, and kubectl's discovery
	}
	repeated := func(s *side) float64 {
		prepare(s)
		count, cost := 0, 0.0
		for ; count < *lists || (s.isPeer() && cost < peerTurnMs); count++ {
			cost += costOf(s.servers, func() { list(s) })
		}
		return cost / float64(count)
	}
	first := func(s *side) float64 {
		if s.isPeer() { // it keeps nothing of earlier lists, and a single one would omit its garbage collection
			return repeated(s)
		}
		prepare(s)
		o.change(s)
		return costOf(s.servers, func() { list(s) })
	}
	return []request{{name, repeated}, {"first-" + name, first}}
}

func (o *subject) get(s *side) float64 {
	o.fill(s, listed)
	return costOf(s.servers, func() {
		inParallel(*total, func(i int) {
			must(s.client.CoreV1().Pods(listed).Get(ctx, nameOf(i%*objects), metav1.GetOptions{}))
		})
	}) / float64(*total)
}

func (o *subject) create(s *side) float64 {
	var template corev1.Pod
	check(json.Unmarshal(o.body(0, 0), &template))
	o.fill(s, created)

	return s.costOfWrite(func(serial int) {
		pod := template
		pod.Name = nameOf(serial)
		must(s.client.CoreV1().Pods(created).Create(ctx, &pod, metav1.CreateOptions{}))
	})
}

func (o *subject) createFromJSON(s *side) float64 {
	o.fill(s, created)
	return s.costOfWrite(func(serial int) { s.post(o.path(created), o.body(serial, 0)) })
}

func (o *subject) applyChanged(s *side) float64 {
	o.fill(s, applied)
	return s.costOfWrite(func(serial int) { o.apply(s, serial%appliedCount, serial+1) })
}

func (o *subject) applyUnchanged(s *side) float64 {
	o.fill(s, applied)
	return s.costOfWrite(func(serial int) { o.apply(s, serial%appliedCount, 0) })
}

func (o *subject) patchStatus(s *side) float64 {
	const format = `{"status":{"phase":"Running","conditions":[{"type":"Ready","status":"True","message":"%d"}]}}`
	o.fill(s, applied)

	return s.costOfWrite(func(serial int) {
		must(s.client.CoreV1().Pods(applied).Patch(ctx, nameOf(serial%appliedCount), types.StrategicMergePatchType,
			fmt.Appendf(nil, format, serial), metav1.PatchOptions{}, "status"))
	})
}

// allRequests has an unchanged apply before the changes, while the objects still have their first stamp.
func allRequests() (all []request) {
	pod, custom := readPod(), readCustom()
	add := func(some ...request) { all = append(all, some...) }

	add(pod.listRequests("list-json", pod.download(acceptJSON, false))...)
	add(pod.listRequests("list-json-gzip", pod.download(acceptJSON, true))...)
	add(pod.listRequests("list-protobuf", pod.download(acceptProtobuf, false))...)
	add(pod.listRequests("list-protobuf-gzip", listTyped)...)
	add(pod.listRequests("list-metadata", pod.download(acceptMetadata, false))...)
	add(pod.listRequests("list-metadata-gzip", listMetadata)...)
	add(pod.listRequests("list-table", pod.download(acceptTable, false))...)
	add(pod.listRequests("kubectl", pod.kubectlGet)...)
	add(pod.listRequests("informer", startInformer)...)
	add(request{"get", pod.get}, request{"post", pod.create}, request{"post-json", pod.createFromJSON})
	add(request{"apply-unchanged", pod.applyUnchanged}, request{"apply", pod.applyChanged})
	add(request{"patch-status", pod.patchStatus})

	add(custom.listRequests("custom-list", custom.download(acceptJSON, true))...)
	add(custom.listRequests("custom-kubectl", custom.kubectlGet)...)
	add(request{"custom-apply-unchanged", custom.applyUnchanged}, request{"custom-apply", custom.applyChanged})
	return all
}
