// Package storage makes go.mod and go.sum cover the packages whose tests install.sh compiles.
package storage

import (
	_ "k8s.io/apiserver/pkg/storage/cacher"
	_ "k8s.io/apiserver/pkg/storage/etcd3"
)
