//go:build !debian

package main

import (
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// The client under the name that it has as a Go module.
type (
	client       = clientv3.Client
	clientConfig = clientv3.Config
	op           = clientv3.Op
	opOption     = clientv3.OpOption
	session      = concurrency.Session
	stm          = concurrency.STM
)

var (
	newClient         = clientv3.New
	withPrefix        = clientv3.WithPrefix
	withLease         = clientv3.WithLease
	withRange         = clientv3.WithRange
	withRev           = clientv3.WithRev
	withKeysOnly      = clientv3.WithKeysOnly
	withCreatedNotify = clientv3.WithCreatedNotify
	opPut             = clientv3.OpPut
	opGet             = clientv3.OpGet
	opTxn             = clientv3.OpTxn
	compare           = clientv3.Compare
	storedValue       = clientv3.Value
	modRevision       = clientv3.ModRevision
	newSession        = concurrency.NewSession
	withTTL           = concurrency.WithTTL
	newMutex          = concurrency.NewMutex
	newSTM            = concurrency.NewSTM
)
