// clients measures the CPU time that servers take for the requests of client-go and kubectl. The servers take turns in
// each round. tests/bench/kubernetes_clients.bash starts them, and describes the settings.
//
//	clients [FLAG...] NAME,KUBECONFIG,ARCHIVER,PID...    one argument for each side; ratios refer to the last one
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

const clients = 16

var (
	ctx        = context.Background()
	filter     = flag.String("requests", ".*", "a regular expression for the whole names of requests")
	objects    = flag.Int("objects", 3000, "objects in a list")
	total      = flag.Int("total", 3000, "requests for single objects in a turn")
	lists      = flag.Int("lists", 5, "repeated lists in a turn")
	rounds     = flag.Int("rounds", 3, "turns of each side")
	podFile    = flag.String("pod", "", "a file with a Pod or a workload")
	customFile = flag.String("custom", "", "a file with a CRD and one of its objects")
	kubectl    = flag.String("kubectl", "kubectl", "the path of kubectl")
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func inParallel(count int, do func(i int)) {
	var next atomic.Int64
	var group sync.WaitGroup
	for c := 0; c < clients; c++ {
		group.Add(1)
		go func() {
			defer group.Done()
			for i := int(next.Add(1)); i <= count; i = int(next.Add(1)) {
				do(i - 1)
			}
		}()
	}
	group.Wait()
}

func median(values []float64) float64 {
	sorted := slices.Clone(values)
	slices.Sort(sorted)
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

func printRow(cells []string) { fmt.Println("|", strings.Join(cells, " | "), "|") }

func printHead(sides []*side) {
	cells := []string{"request"}
	for _, s := range sides {
		cells = append(cells, s.name+", CPU ms")
	}
	for _, s := range sides[:len(sides)-1] {
		cells = append(cells, s.name+" / "+sides[len(sides)-1].name)
	}
	printRow(cells)
	printRow(slices.Repeat([]string{"---"}, len(cells)))
}

// printCosts takes the costs by side and round.
func printCosts(name string, costs [][]float64) {
	cells, last := []string{name}, len(costs)-1
	for _, cost := range costs {
		cells = append(cells, fmt.Sprintf("%.4g", median(cost)))
	}

	for _, cost := range costs[:last] {
		var ratios []float64
		for round := range cost {
			ratios = append(ratios, cost[round]/costs[last][round])
		}
		cells = append(cells, fmt.Sprintf("%.3g (%.3g to %.3g)", median(ratios), slices.Min(ratios), slices.Max(ratios)))
	}
	printRow(cells)
}

func main() {
	log.SetFlags(0)
	flag.Parse()
	wanted := must(regexp.Compile("^(" + *filter + ")$"))
	chosen := slices.DeleteFunc(allRequests(), func(r request) bool { return !wanted.MatchString(r.name) })
	if len(chosen) == 0 {
		log.Fatalf("no request matches %s", *filter)
	}

	var sides []*side
	for _, argument := range flag.Args() {
		sides = append(sides, newSide(argument))
	}
	printHead(sides)

	for _, r := range chosen {
		costs := make([][]float64, len(sides))
		for round := 0; round < *rounds; round++ {
			for i, s := range sides {
				costs[i] = append(costs[i], r.turn(s))
			}
		}
		printCosts(r.name, costs)
	}
}
