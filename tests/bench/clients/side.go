package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

const (
	tickMs = 10 // of /proc/PID/stat
	// keelson compresses an object within two seconds of a write, and the archiver runs every second.
	aftermath = 3 * time.Second
)

// A side is an API server with its store.
type side struct {
	name, kubeconfig string
	archiver         int // 0: it is the peer
	servers          []int
	config           *rest.Config
	client, plain    *kubernetes.Clientset // plain does not accept gzip
	prepared         map[string]bool
	serial           int // makes names and values new
}

func newSide(argument string) *side {
	words := strings.Split(argument, ",")
	s := &side{name: words[0], kubeconfig: words[1], archiver: must(strconv.Atoi(words[2])), prepared: map[string]bool{}}
	for _, word := range words[3:] {
		s.servers = append(s.servers, must(strconv.Atoi(word)))
	}

	s.config = must(clientcmd.BuildConfigFromFlags("", s.kubeconfig))
	s.config.QPS = -1
	s.client = must(kubernetes.NewForConfig(s.config))

	plain := rest.CopyConfig(s.config)
	plain.DisableCompression = true
	s.plain = must(kubernetes.NewForConfig(plain))
	return s
}

func (s *side) isPeer() bool { return s.archiver == 0 }

func (s *side) once(name string, prepare func()) {
	if !s.prepared[name] {
		s.prepared[name] = true
		prepare()
	}
}

// settle waits for the work that keelson does after writes.
func (s *side) settle() {
	if !s.isPeer() {
		time.Sleep(aftermath)
	}
}

// cpuMs is the CPU time of processes, and of their children that have exited.
func cpuMs(pids []int) (sum float64) {
	for _, pid := range pids {
		var own unix.Timespec
		check(unix.ClockGettime(int32(^pid<<3|2), &own)) // the clock of clock_getcpuclockid(3)

		stat := string(must(os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))))
		fields := strings.Fields(stat[strings.LastIndex(stat, ")")+1:])
		children := must(strconv.Atoi(fields[13])) + must(strconv.Atoi(fields[14]))
		sum += float64(own.Nano())/1e6 + float64(children*tickMs)
	}
	return sum
}

func costOf(pids []int, load func()) float64 {
	before := cpuMs(pids)
	load()
	return cpuMs(pids) - before
}

// costOfWrite includes the archiver, and the work that follows the responses.
func (s *side) costOfWrite(write func(serial int)) float64 {
	pids, first := s.servers, s.serial
	if !s.isPeer() {
		pids = append([]int{s.archiver}, pids...)
	}

	s.serial += *total
	return costOf(pids, func() {
		inParallel(*total, func(i int) { write(first + i) })
		s.settle()
	}) / float64(*total)
}
