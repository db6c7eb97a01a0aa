package main

import (
	"context"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

func leases(ctx context.Context, c *clientv3.Client) {
	short, long := must(c.Grant(ctx, 2)).ID, must(c.Grant(ctx, 600)).ID
	first := must(c.Put(ctx, "lease/short", "", clientv3.WithLease(short))).Header.Revision
	must(c.Put(ctx, "lease/long", "", clientv3.WithLease(long)))
	told := must(c.TimeToLive(ctx, long, clientv3.WithAttachedKeys()))
	same("what was granted", told.GrantedTTL, 600)
	same("its keys", told.Keys, [][]byte{[]byte("lease/long")})
	same("one renewal", must(c.KeepAliveOnce(ctx, long)).TTL, 600)

	ends := c.Watch(ctx, "lease/", clientv3.WithPrefix(), clientv3.WithRev(first), clientv3.WithFilterPut())
	same("what expires", events(ctx, ends, 1), []string{"DELETE lease/short="})
	same("the time of one that is gone", must(c.TimeToLive(ctx, short)).TTL, -1)
	_, err := c.KeepAliveOnce(ctx, short)
	refused("its renewal", err, rpctypes.ErrLeaseNotFound)

	must(c.Revoke(ctx, long))
	same("what is revoked", events(ctx, ends, 1), []string{"DELETE lease/long="})
	_, err = c.Put(ctx, "lease/late", "", clientv3.WithLease(long))
	refused("a key on it", err, rpctypes.ErrLeaseNotFound)
}

// Whoever hears that his lease is gone gives up what he holds by it, so no member may say so because it lags.
func newLeases(ctx context.Context, all *clientv3.Client) {
	first := leader(ctx, all)
	granting, asking := connect(ctx, endpoints[first]), connect(ctx, endpoints[(first+1)%3])
	for i := 0; i < 200; i++ {
		lease := must(granting.Grant(ctx, 600)).ID
		same("a new lease, at another member", must(asking.TimeToLive(ctx, lease)).GrantedTTL, 600)
	}
}

// Each member dies once, the leader first, so that the stream's own is among them. Renewals come every third of the time to live: five
// outlast the lease.
func keepAlive(ctx context.Context, c *clientv3.Client) {
	lease := must(c.Grant(ctx, 9)).ID
	must(c.Put(ctx, "kept", "", clientv3.WithLease(lease)))
	renewals := must(c.KeepAlive(ctx, lease))
	renewed := func() {
		for len(renewals) > 0 {
			<-renewals
		}
		same("a renewal", next(ctx, "a renewal", renewals).TTL, 9)
	}
	next(ctx, "the first renewal", renewals)
	first := leader(ctx, c)
	for i := range endpoints {
		ask("kill", first+i)
		renewed()
		ask("start", first+i)
	}
	renewed()
	same("its key", count(ctx, c, "kept"), 1)
	must(c.Revoke(ctx, lease))
	for range renewals { // closes when the client hears of it
	}
	check(ctx.Err())
}
