package main

import (
	"context"
	"fmt"
	"strconv"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// On a client of its own, at one member.
func session(ctx context.Context, member int, options ...concurrency.SessionOption) *concurrency.Session {
	return must(concurrency.NewSession(connect(ctx, endpoints[member%len(endpoints)]), options...))
}

func together(workers int, work func(worker int)) {
	var all sync.WaitGroup
	for i := 0; i < workers; i++ {
		all.Add(1)
		go func(i int) {
			defer all.Done()
			work(i)
		}(i)
	}
	all.Wait()
}

func number(ctx context.Context, c *clientv3.Client, key string) int {
	return must(strconv.Atoi(string(must(c.Get(ctx, key)).Kvs[0].Value)))
}

func mutex(ctx context.Context, c *clientv3.Client) {
	must(c.Put(ctx, "counter", "0"))
	together(6, func(worker int) {
		s := session(ctx, worker)
		m := concurrency.NewMutex(s, "mutex")
		for i := 0; i < 10; i++ {
			check(m.Lock(ctx))
			must(s.Client().Put(ctx, "counter", fmt.Sprint(number(ctx, s.Client(), "counter")+1)))
			check(m.Unlock(ctx))
		}
		check(s.Close())
	})
	same("additions under the lock", number(ctx, c, "counter"), 60)

	dying := session(ctx, 0, concurrency.WithTTL(3))
	held, wanted := concurrency.NewMutex(dying, "mutex"), concurrency.NewMutex(session(ctx, 1), "mutex")
	check(held.Lock(ctx))
	refused("a lock that another one has", wanted.TryLock(ctx), concurrency.ErrLocked)
	dying.Orphan()
	check(wanted.Lock(ctx))
	same("the first still owns it", must(c.Txn(ctx).If(held.IsOwner()).Commit()).Succeeded, false)
	same("the second owns it", must(c.Txn(ctx).If(wanted.IsOwner()).Commit()).Succeeded, true)

	revoked := session(ctx, 2, concurrency.WithTTL(3))
	must(c.Revoke(ctx, revoked.Lease()))
	<-revoked.Done()
	check(ctx.Err()) // or it would have ended with the subject
}

func election(ctx context.Context, c *clientv3.Client) {
	last := session(ctx, 1)
	one, two := concurrency.NewElection(session(ctx, 0), "election"), concurrency.NewElection(last, "election")
	onlooker := concurrency.NewElection(session(ctx, 2), "election")
	leaders := onlooker.Observe(ctx)
	leads := func(value string) { same("who leads", string(next(ctx, "a leader", leaders).Kvs[0].Value), value) }

	check(one.Campaign(ctx, "one"))
	leads("one")
	elected := make(chan error, 1)
	go func() { elected <- two.Campaign(ctx, "two") }()
	until(ctx, "the second stands", func() bool { return count(ctx, c, "election/") == 2 })
	check(one.Proclaim(ctx, "ONE"))
	leads("ONE")
	same("two leaders", len(elected), 0)
	check(one.Resign(ctx))
	check(next(ctx, "the second's turn", elected))
	leads("two")
	refused("a word of who has resigned", one.Proclaim(ctx, "late"), concurrency.ErrElectionNotLeader)
	check(last.Close())
	_, err := onlooker.Leader(ctx)
	refused("after the last session", err, concurrency.ErrElectionNoLeader)
}

// Every worker moves money from the first account to its own, so each transfer competes with all others.
func transfers(ctx context.Context, c *clientv3.Client) {
	const workers, each = 4, 10
	for _, isolation := range []concurrency.Isolation{concurrency.SerializableSnapshot, concurrency.Serializable, concurrency.RepeatableReads} {
		account := func(n int) string { return fmt.Sprint("account/", isolation, "/", n) }
		for n := 0; n <= workers; n++ {
			must(c.Put(ctx, account(n), "100"))
		}
		together(workers, func(worker int) {
			own := connect(ctx, endpoints[worker%len(endpoints)]) // a later read names the first one's revision, which another member may lack
			for i := 0; i < each; i++ {
				must(concurrency.NewSTM(own, func(stm concurrency.STM) error {
					add := func(key string, amount int) { stm.Put(key, fmt.Sprint(must(strconv.Atoi(stm.Get(key)))+amount)) }
					add(account(0), -1)
					add(account(worker+1), 1)
					return nil
				}, concurrency.WithIsolation(isolation), concurrency.WithAbortContext(ctx)))
			}
		})
		same("what is left", number(ctx, c, account(0)), 100-workers*each)
		for n := 1; n <= workers; n++ {
			same("what has arrived", number(ctx, c, account(n)), 100+each)
		}
	}
}
