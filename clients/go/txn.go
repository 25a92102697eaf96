package troupe

import (
	"cmp"
	"context"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

// Txn runs Then if all comparisons hold, and otherwise Else, atomically. It takes any keys.
type Txn struct {
	If   []Compare
	Then []Op
	Else []Op
}

// Relation has the key's version or value on its left.
type Relation int32

// The relations of a Compare.
const (
	Equal    = Relation(kvv1.TxnRequest_Compare_EQUAL)
	NotEqual = Relation(kvv1.TxnRequest_Compare_NOT_EQUAL)
	Less     = Relation(kvv1.TxnRequest_Compare_LESS)
	Greater  = Relation(kvv1.TxnRequest_Compare_GREATER)
)

// Compare is made by CompareVersion, CompareValue or CompareNumber.
type Compare struct{ wire *kvv1.TxnRequest_Compare }

// CompareVersion compares a key's version, which is 0 for a missing key.
func CompareVersion(key string, relation Relation, version uint64) Compare {
	return Compare{&kvv1.TxnRequest_Compare{Key: []byte(key), Relation: kvv1.TxnRequest_Compare_Relation(relation),
		Target: &kvv1.TxnRequest_Compare_Version{Version: version}}}
}

// CompareValue compares a key's value as bytes. For a missing key, no relation holds.
func CompareValue(key string, relation Relation, value []byte) Compare {
	return Compare{&kvv1.TxnRequest_Compare{Key: []byte(key), Relation: kvv1.TxnRequest_Compare_Relation(relation),
		Target: &kvv1.TxnRequest_Compare_Value{Value: value}}}
}

// CompareNumber compares a key's value as an integer, as OpIncrement reads it. A missing key counts as 0, and a value
// that is not an integer fails the Txn.
func CompareNumber(key string, relation Relation, number int64) Compare {
	return Compare{&kvv1.TxnRequest_Compare{Key: []byte(key), Relation: kvv1.TxnRequest_Compare_Relation(relation),
		Target: &kvv1.TxnRequest_Compare_Number{Number: number}}}
}

type txnOperation = kvv1.TxnRequest_Operation

// Op is an operation of a Txn.
type Op struct {
	wire *txnOperation
	err  error
}

// OpGet reads a key.
func OpGet(key string) Op {
	return Op{wire: &txnOperation{Kind: &kvv1.TxnRequest_Operation_Get{Get: &kvv1.TxnRequest_Get{Key: []byte(key)}}}}
}

// OpSet writes a key. It takes WithTTL or WithLease.
func OpSet(key string, value []byte, options ...WriteOption) Op {
	o, err := collectOptions("OpSet", takesTTL|takesLease, options)
	put := &kvv1.TxnRequest_Put{Key: []byte(key), Value: value, TtlMs: millis(o.ttl), Lease: uint64(o.lease)}
	return Op{&txnOperation{Kind: &kvv1.TxnRequest_Operation_Put{Put: put}}, err}
}

// OpDelete removes a key.
func OpDelete(key string) Op { return deleteOp(key, false) }

// OpDeletePrefix removes the keys with a prefix, which must contain a whole {tag}. All keys of the Txn then need it.
func OpDeletePrefix(prefix string) Op { return deleteOp(prefix, true) }

func deleteOp(key string, prefix bool) Op {
	removal := &kvv1.TxnRequest_Delete{Key: []byte(key), Prefix: prefix}
	return Op{wire: &txnOperation{Kind: &kvv1.TxnRequest_Operation_Delete{Delete: removal}}}
}

// OpIncrement adds to a key.
func OpIncrement(key string, by int64) Op {
	increment := &kvv1.TxnRequest_Increment{Key: []byte(key), By: by}
	return Op{wire: &txnOperation{Kind: &kvv1.TxnRequest_Operation_Increment{Increment: increment}}}
}

// TxnResult has one result for each operation that ran.
type TxnResult struct {
	Succeeded bool
	Results   []OpResult
}

// OpResult is the result of an Op.
type OpResult struct {
	// Exists is set by OpGet.
	Exists bool
	// Value is what OpGet read, or the sum of OpIncrement as decimal text.
	Value   []byte
	Version uint64
	Deleted int
}

// Txn runs a transaction. Comparisons that do not hold are no error.
func (c *Client) Txn(ctx context.Context, txn Txn) (result TxnResult, err error) {
	request := &kvv1.TxnRequest{}
	for _, compare := range txn.If {
		request.Compare = append(request.Compare, compare.wire)
	}
	if request.Success, err = wireOperations(txn.Then); err != nil {
		return result, err
	}
	if request.Failure, err = wireOperations(txn.Else); err != nil {
		return result, err
	}
	call := &kvCall{Request: &kvv1.SessionRequest_Call_Txn{Txn: request}}
	answer, err := c.callKV(ctx, anyKey(request), call, &request.RequestId)
	result.Succeeded = answer.GetTxn().GetSucceeded()
	for _, r := range answer.GetTxn().GetResults() {
		result.Results = append(result.Results, OpResult{r.Exists, r.Value, r.Version, int(r.Deleted)})
	}
	return result, err
}

// anyKey suffices for routing, since any node can coordinate a transaction.
func anyKey(request *kvv1.TxnRequest) string {
	if len(request.Compare) > 0 {
		return string(request.Compare[0].GetKey())
	}
	if len(request.Success) == 0 {
		return ""
	}
	op := request.Success[0]
	return cmp.Or(string(op.GetGet().GetKey()), string(op.GetPut().GetKey()), string(op.GetDelete().GetKey()),
		string(op.GetIncrement().GetKey()))
}

func wireOperations(ops []Op) (wire []*txnOperation, err error) {
	for _, op := range ops {
		if op.err != nil {
			return nil, op.err
		}
		wire = append(wire, op.wire)
	}
	return wire, nil
}
