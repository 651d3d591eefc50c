package main

import (
	"context"
	"errors"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

var errLockLost = errors.New("the lock is lost")

// withLock waits for the lock, runs work, and releases the lock.
func withLock(ctx context.Context, client *clientv3.Client, name string,
	work func(token int64, isOwner clientv3.Cmp) error) error {
	// NewSession could grant the lease itself, but without a timeout.
	grantCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	lease, err := client.Grant(grantCtx, 30)
	if err != nil {
		return err
	}
	session, err := concurrency.NewSession(client, concurrency.WithLease(lease.ID))
	if err != nil {
		return err
	}
	defer session.Close() // revokes the lease, which releases the lock
	mutex := concurrency.NewMutex(session, name)
	if err := mutex.Lock(ctx); err != nil {
		return err
	}
	entry, err := fenced(ctx, client, mutex.IsOwner(), clientv3.OpGet(mutex.Key()))
	if err != nil {
		return err
	}
	return work(entry.Responses[0].GetResponseRange().Kvs[0].CreateRevision, mutex.IsOwner())
}

// fenced runs ops in one transaction, unless the lock is lost.
func fenced(ctx context.Context, client *clientv3.Client, isOwner clientv3.Cmp,
	ops ...clientv3.Op) (*clientv3.TxnResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	response, err := client.Txn(ctx).If(isOwner).Then(ops...).Commit()
	if err == nil && !response.Succeeded {
		return nil, errLockLost
	}
	return response, err
}
