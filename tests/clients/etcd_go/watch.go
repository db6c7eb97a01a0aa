package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// At least so many, as "PUT key=value" and, where it is told, " after previous".
func events(ctx context.Context, w clientv3.WatchChan, least int) (seen []string) {
	for len(seen) < least {
		answer := next(ctx, "an event", w)
		check(answer.Err())
		for _, e := range answer.Events {
			text := fmt.Sprintf("%s %s=%s", e.Type, e.Kv.Key, e.Kv.Value)
			if e.PrevKv != nil {
				text += " after " + string(e.PrevKv.Value)
			}
			seen = append(seen, text)
		}
	}
	return seen
}

// The member has it when this returns.
func watch(ctx context.Context, c *clientv3.Client, prefix string, options ...clientv3.OpOption) clientv3.WatchChan {
	w := c.Watch(ctx, prefix, append(options, clientv3.WithPrefix(), clientv3.WithCreatedNotify())...)
	same("created", next(ctx, "a new watch", w).Created, true)
	return w
}

func watchOptions(ctx context.Context, c *clientv3.Client) {
	all, puts := watch(ctx, c, "w/", clientv3.WithPrevKV()), watch(ctx, c, "w/", clientv3.WithFilterDelete())
	first := must(c.Put(ctx, "w/a", "1")).Header.Revision
	must(c.Put(ctx, "x", "elsewhere"))
	must(c.Txn(ctx).Then(clientv3.OpDelete("w/a"), clientv3.OpPut("w/b", "2")).Commit())
	must(c.Put(ctx, "w/b", "3"))
	same("with previous values", events(ctx, all, 4), []string{"PUT w/a=1", "DELETE w/a= after 1", "PUT w/b=2", "PUT w/b=3 after 2"})
	same("without deletions", events(ctx, puts, 3), []string{"PUT w/a=1", "PUT w/b=2", "PUT w/b=3"})
	same("from the past", events(ctx, watch(ctx, c, "w/", clientv3.WithRev(first+1)), 3), []string{"DELETE w/a=", "PUT w/b=2", "PUT w/b=3"})
}

func progress(ctx context.Context, _ *clientv3.Client) {
	c := connect(ctx, endpoints[0]) // the member that has answered a write has applied it
	asking := watch(ctx, c, "quiet/")
	revision := must(c.Put(ctx, "loud", "1")).Header.Revision
	check(c.RequestProgress(ctx))
	answer := next(ctx, "progress that was asked for", asking)
	same("it is progress", answer.IsProgressNotify(), true)
	same("its revision", answer.Header.Revision, revision)

	waiting := watch(ctx, c, "quiet/", clientv3.WithProgressNotify())
	revision = must(c.Put(ctx, "loud", "2")).Header.Revision
	for answer.Header.Revision < revision {
		answer = next(ctx, "progress that comes by itself", waiting)
		same("it is progress", answer.IsProgressNotify(), true)
	}
	same("its revision", answer.Header.Revision, revision)
	same("answers to who did not ask", len(asking), 0)
}

// One revision of 5 MB for a client that takes messages of 2 MiB.
func fragments(ctx context.Context, c *clientv3.Client) {
	const keys = 20
	value := strings.Repeat("v", 250_000)
	var last int64
	for i := 0; i < keys; i++ {
		last = must(c.Put(ctx, fmt.Sprint("big/", i), value)).Header.Revision
	}
	from := clientv3.WithRev(last + 1)
	inParts := watch(ctx, c, "big/", from, clientv3.WithPrevKV(), clientv3.WithFragment())
	whole := watch(ctx, connect(ctx, endpoints...), "big/", from, clientv3.WithPrevKV())
	must(c.Delete(ctx, "big/", clientv3.WithPrefix()))
	answer := next(ctx, "fragments", inParts)
	same("events that the client has put together", len(answer.Events), keys)
	for _, e := range answer.Events {
		same("a previous value", string(e.PrevKv.Value) == value, true)
	}
	answer = next(ctx, "one message", whole)
	same("without fragments it is too long", status.Code(answer.Err()), codes.ResourceExhausted)
}

func compaction(ctx context.Context, _ *clientv3.Client) {
	c := connect(ctx, endpoints[0])
	old := must(c.Put(ctx, "c/a", "1")).Header.Revision
	kept := must(c.Put(ctx, "c/a", "2")).Header.Revision
	running := watch(ctx, c, "c/")
	must(c.Compact(ctx, kept, clientv3.WithCompactPhysical()))
	answer := next(ctx, "a watch of what is gone", c.Watch(ctx, "c/a", clientv3.WithRev(old)))
	refused("its end", answer.Err(), rpctypes.ErrCompacted)
	same("where to go on", answer.CompactRevision, kept)
	same("from there", events(ctx, watch(ctx, c, "c/", clientv3.WithRev(kept)), 1), []string{"PUT c/a=2"})
	must(c.Put(ctx, "c/a", "3"))
	same("one that ran meanwhile", events(ctx, running, 1), []string{"PUT c/a=3"})
	_, err := c.Get(ctx, "c/a", clientv3.WithRev(old))
	refused("a read of what is gone", err, rpctypes.ErrCompacted)
}

// A key's versions count its writes, so a gap or a repetition shows.
func resume(ctx context.Context, c *clientv3.Client) {
	w := watch(ctx, connect(ctx, endpoints...), "resumed")
	first := leader(ctx, c)
	var last, seen, version int64
	for i := range endpoints {
		ask("kill", first+i)
		for n := 0; n < 20; n++ {
			last = putSomehow(ctx, c, "resumed", "")
		}
		ask("start", first+i)
	}
	for seen < last {
		answer := next(ctx, "events", w)
		check(answer.Err())
		for _, e := range answer.Events {
			version++
			same("the next version", e.Kv.Version, version)
			seen = e.Kv.ModRevision
		}
	}
}

// A member that is left alone has nothing more to tell, and kube-apiserver wants to know.
func requireLeader(ctx context.Context, all *clientv3.Client) {
	first := leader(ctx, all)
	c, strict := connect(ctx, endpoints[(first+1)%3]), clientv3.WithRequireLeader(ctx)
	wanting, patient := watch(strict, c, "led/"), watch(ctx, c, "led/")
	must(c.Get(strict, "led/a"))

	ask("kill", first)
	putSomehow(ctx, c, "led/a", "1")
	same("an election ends no watch", events(ctx, wanting, 1)[0], "PUT led/a=1")

	ask("kill", first+2)
	var answer clientv3.WatchResponse
	for answer.Err() == nil {
		answer = next(ctx, "the end of a watch that wants a leader", wanting)
	}
	refused("its end", answer.Err(), rpctypes.ErrNoLeader)
	answer = next(ctx, "a new watch", c.Watch(strict, "led/"))
	refused("a new watch", answer.Err(), rpctypes.ErrNoLeader)
	brief, cancel := context.WithTimeout(strict, 20*time.Second)
	defer cancel()
	_, err := c.Get(brief, "led/a", clientv3.WithSerializable())
	refused("even a read that needs none", err, rpctypes.ErrNoLeader)
	same("which others get", len(must(c.Get(ctx, "led/a", clientv3.WithSerializable())).Kvs), 1)

	ask("start", first)
	ask("start", first+2)
	putSomehow(ctx, c, "led/b", "2")
	for seen := ""; seen != "PUT led/b=2"; { // the watch that asked for nothing has gone on
		some := events(ctx, patient, 1)
		seen = some[len(some)-1]
	}
	must(c.Get(strict, "led/b"))
}
