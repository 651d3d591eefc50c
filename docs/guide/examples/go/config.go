package main

import (
	"context"
	"errors"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// watchConfig calls apply with the keys under prefix, and again after each revision that changes
// them. apply must not keep the map.
func watchConfig(ctx context.Context, client *clientv3.Client, prefix string,
	apply func(map[string]string)) error {
	readCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	snapshot, err := client.Get(readCtx, prefix, clientv3.WithPrefix())
	if err != nil {
		return err
	}
	config := map[string]string{}
	for _, kv := range snapshot.Kvs {
		config[string(kv.Key)] = string(kv.Value)
	}
	apply(config)

	revision := snapshot.Header.Revision
	for ctx.Err() == nil {
		for response := range client.Watch(clientv3.WithRequireLeader(ctx), prefix,
			clientv3.WithPrefix(), clientv3.WithRev(revision+1)) {
			if err = response.Err(); err != nil && !errors.Is(err, rpctypes.ErrNoLeader) {
				return err
			}
			for i, event := range response.Events {
				if event.Type == clientv3.EventTypeDelete {
					delete(config, string(event.Kv.Key))
				} else {
					config[string(event.Kv.Key)] = string(event.Kv.Value)
				}
				revision = event.Kv.ModRevision
				if rest := response.Events[i+1:]; len(rest) == 0 || rest[0].Kv.ModRevision > revision {
					apply(config)
				}
			}
		}
		time.Sleep(200 * time.Millisecond) // the node has no leader: resume at another
	}
	return ctx.Err()
}
