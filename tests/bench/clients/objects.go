package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/yaml"
)

const (
	listed       = "listed" // the namespaces
	applied      = "applied"
	created      = "created"
	appliedCount = 200

	namePlace  = "NAME-OF-THE-COPY"
	stampPlace = "STAMP-OF-THE-COPY"
)

// A subject is an object of which the benchmark makes copies.
type subject struct {
	root, plural string
	template     []byte
	definition   []byte // nil: it is a pod
}

func readDocuments(path string) (all []map[string]any) {
	decoder := yaml.NewYAMLToJSONDecoder(bytes.NewReader(must(os.ReadFile(path))))
	for {
		var document map[string]any
		err := decoder.Decode(&document)
		if err == io.EOF {
			return all
		}
		check(err)
		if document != nil {
			all = append(all, document)
		}
	}
}

func templateOf(object map[string]any) []byte {
	unstructured.RemoveNestedField(object, "metadata", "namespace")
	check(unstructured.SetNestedField(object, namePlace, "metadata", "name"))
	check(unstructured.SetNestedField(object, stampPlace, "metadata", "labels", "stamp"))
	return must(json.Marshal(object))
}

func readPod() *subject {
	pod := readDocuments(*podFile)[0]
	if template, found, _ := unstructured.NestedMap(pod, "spec", "template"); found {
		pod = template
	}
	pod["apiVersion"], pod["kind"] = "v1", "Pod"
	unstructured.RemoveNestedField(pod, "spec", "serviceAccountName")
	return &subject{root: "/api/v1", plural: "pods", template: templateOf(pod)}
}

func readCustom() *subject {
	documents := readDocuments(*customFile)
	plural, found, _ := unstructured.NestedString(documents[0], "spec", "names", "plural")
	if !found || len(documents) != 2 {
		log.Fatalf("%s must have a CRD and one object", *customFile)
	}
	root := fmt.Sprint("/apis/", documents[1]["apiVersion"])
	return &subject{root, plural, templateOf(documents[1]), must(json.Marshal(documents[0]))}
}

func nameOf(number int) string { return fmt.Sprintf("bench-%07d", number) }

func (o *subject) path(namespace string) string {
	return o.root + "/namespaces/" + namespace + "/" + o.plural
}

func (o *subject) body(number, stamp int) []byte {
	named := bytes.Replace(o.template, []byte(namePlace), []byte(nameOf(number)), 1)
	return bytes.Replace(named, []byte(stampPlace), []byte(nameOf(stamp)), 1)
}

func (s *side) post(path string, body []byte) {
	check(s.client.RESTClient().Post().AbsPath(path).SetHeader("Content-Type", acceptJSON).Body(body).Do(ctx).Error())
}

// addNamespace also does the work of the controllers, which do not run.
func (s *side) addNamespace(name string) {
	core, options := s.client.CoreV1(), metav1.CreateOptions{}
	named := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Name: name} }
	must(core.Namespaces().Create(ctx, &corev1.Namespace{ObjectMeta: named(name)}, options))
	must(core.ServiceAccounts(name).Create(ctx, &corev1.ServiceAccount{ObjectMeta: named("default")}, options))
	must(core.ConfigMaps(name).Create(ctx, &corev1.ConfigMap{ObjectMeta: named("kube-root-ca.crt")}, options))
}

func (o *subject) define(s *side) {
	s.post("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", o.definition)
	for end := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		err := s.client.RESTClient().Get().AbsPath(o.path(listed)).Do(ctx).Error()
		if !apierrors.IsNotFound(err) || time.Now().After(end) {
			check(err)
			return
		}
	}
}

// fill gives the namespace its objects, unless it has them.
func (o *subject) fill(s *side, namespace string) {
	s.once(namespace, func() { s.addNamespace(namespace) })
	if o.definition != nil {
		s.once(o.plural, func() { o.define(s) })
	}

	s.once(o.path(namespace), func() {
		switch namespace {
		case listed:
			inParallel(*objects, func(i int) { s.post(o.path(listed), o.body(i, i)) })
		case applied:
			inParallel(appliedCount, func(i int) { o.apply(s, i, 0) })
		}
		s.settle()
	})
}

// change makes keelson lose all that it keeps of earlier lists.
func (o *subject) change(s *side) {
	s.serial++
	inParallel(*objects, func(i int) {
		patch := fmt.Appendf(nil, `{"metadata":{"labels":{"stamp":%q}}}`, nameOf(i+s.serial))
		request := s.client.RESTClient().Patch(types.MergePatchType).AbsPath(o.path(listed), nameOf(i))
		check(request.Body(patch).Do(ctx).Error())
	})
	s.settle()
}

func (o *subject) apply(s *side, number, stamp int) {
	request := s.client.RESTClient().Patch(types.ApplyPatchType).AbsPath(o.path(applied), nameOf(number))
	request.SetHeader("Accept", acceptJSON).Param("fieldManager", "gitops").Param("force", "true")
	check(request.Body(o.body(number, stamp)).Do(ctx).Error())
}
