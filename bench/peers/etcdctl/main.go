// etcdctl as go.mod pins it. Its module has replace directives, so `go install` cannot build it.
package main

import "go.etcd.io/etcd/etcdctl/v3/ctlv3"

func main() {
	ctlv3.MustStart()
}
