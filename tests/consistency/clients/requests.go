// This file builds the requests that several workloads share.

package main

import pb "go.etcd.io/etcd/api/v3/etcdserverpb"

// endOf returns the end of the range of all keys that the workloads write below a prefix.
func endOf(prefix string) []byte { return []byte(prefix + "~") }

func keyRequest(key string) *pb.RangeRequest {
	return &pb.RangeRequest{Key: []byte(key), Serializable: *staleReads}
}

func prefixRequest(prefix string) *pb.RangeRequest {
	return &pb.RangeRequest{Key: []byte(prefix), RangeEnd: endOf(prefix), Serializable: *staleReads}
}

func rangeOp(request *pb.RangeRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: request}}
}

func putOp(key string, value []byte, lease int64) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Value: value, Lease: lease}}}
}

// txn runs the operations if all guards hold. Otherwise it returns errNoEffect.
func (m *member) txn(guards []*pb.Compare, ops ...*pb.RequestOp) (*pb.TxnResponse, error) {
	response, err := m.Txn(ctx, &pb.TxnRequest{Compare: guards, Success: ops})
	if err == nil && !response.Succeeded {
		return nil, errNoEffect
	}
	return response, err
}

// valueAndRevision returns what a read of one key has found. Both results are zero if the key does not exist.
func valueAndRevision(response *pb.RangeResponse) (string, int64) {
	if len(response.GetKvs()) == 0 {
		return "", 0
	}
	return string(response.Kvs[0].Value), response.Kvs[0].ModRevision
}
