package troupe

// The generated code allocates several times for each message of a batch. This file encodes and decodes the two
// batches of pubsub.proto without that.

import (
	"bytes"
	"errors"
	"unicode/utf8"

	"google.golang.org/grpc/encoding"
	grpcproto "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"troupe.invalid/troupe.git/clients/go/internal/messagingv1"
)

// The field numbers of PublishRequest, SubscribeResponse and TopicMessage.
const (
	publishMessagesField = 1

	responseMessagesField = 3

	topicField       = 1
	dataField        = 2
	toField          = 3
	idField          = 4
	ackTokenField    = 5
	traceparentField = 6
	tracestateField  = 7
)

// outgoingMessage is a TopicMessage to be published.
type outgoingMessage struct {
	Message
	traceparent string
}

func (m *outgoingMessage) validUTF8() bool {
	return utf8.ValidString(m.Topic) && utf8.ValidString(m.To) && utf8.ValidString(m.ID)
}

func (m *outgoingMessage) size() (size int) {
	for _, length := range [...]int{len(m.Topic), len(m.Data), len(m.To), len(m.ID), len(m.traceparent)} {
		if length > 0 {
			size += 1 + protowire.SizeBytes(length) // Each tag takes one byte.
		}
	}
	return size
}

// appendTo adds the message to an encoded PublishRequest.
func (m *outgoingMessage) appendTo(request []byte) []byte {
	request = protowire.AppendTag(request, publishMessagesField, protowire.BytesType)
	request = protowire.AppendVarint(request, uint64(m.size()))
	request = appendField(request, topicField, m.Topic)
	request = appendField(request, dataField, m.Data)
	request = appendField(request, toField, m.To)
	request = appendField(request, idField, m.ID)
	return appendField(request, traceparentField, m.traceparent)
}

func appendField[T string | []byte](encoded []byte, number protowire.Number, value T) []byte {
	if len(value) == 0 {
		return encoded
	}
	encoded = protowire.AppendTag(encoded, number, protowire.BytesType)
	return append(protowire.AppendVarint(encoded, uint64(len(value))), value...)
}

// publishRequestOf returns a request that is marshaled as these bytes.
func publishRequestOf(encoded []byte) *messagingv1.PublishRequest {
	request := &messagingv1.PublishRequest{}
	request.ProtoReflect().SetUnknown(encoded)
	return request
}

// subscribeResponse is a SubscribeResponse whose messages are decoded as deliveries. It can be used again.
type subscribeResponse struct {
	// All but the messages.
	head       messagingv1.SubscribeResponse
	deliveries []Delivery
}

// subscribeCodec is the protobuf codec, except that it decodes into a subscribeResponse.
type subscribeCodec struct{ encoding.CodecV2 }

func newSubscribeCodec() subscribeCodec { return subscribeCodec{encoding.GetCodecV2(grpcproto.Name)} }

func (subscribeCodec) Unmarshal(data mem.BufferSlice, into any) error {
	buffer := data.MaterializeToBuffer(mem.DefaultBufferPool())
	defer buffer.Free()
	return into.(*subscribeResponse).decode(buffer.ReadOnlyData())
}

// dataSlab is memory that the Data of consecutive deliveries shares. It is small, because any of them keeps all of it.
type dataSlab []byte

const dataSlabBytes = 4 << 10

// clone allocates no more than expected bytes, which include data.
func (s *dataSlab) clone(data []byte, expected int) []byte {
	if len(data) == 0 || len(data) > dataSlabBytes/4 {
		return bytes.Clone(data)
	}
	if len(data) > len(*s) {
		*s = make([]byte, min(dataSlabBytes, expected))
	}
	cloned := (*s)[:len(data):len(data)] // Appending must not overwrite the next message.
	*s = (*s)[copy(cloned, data):]
	return cloned
}

// decode keeps no reference to encoded.
func (r *subscribeResponse) decode(encoded []byte) error {
	r.head.Reset()
	clear(r.deliveries)
	if r.deliveries = r.deliveries[:0]; len(encoded) == 0 {
		r.deliveries = nil // An idle subscription gets heartbeats, and keeps no memory.
	}
	topic := ""
	var slab dataSlab
	for len(encoded) > 0 {
		var f wireField
		length, err := f.consume(encoded)
		if err != nil {
			return err
		}
		if f.number == responseMessagesField && f.kind == protowire.BytesType {
			r.deliveries = append(r.deliveries, Delivery{})
			delivery := &r.deliveries[len(r.deliveries)-1]
			err = delivery.decode(f.bytes, topic)
			topic, delivery.Data = delivery.Topic, slab.clone(delivery.Data, len(encoded))
		} else {
			err = proto.UnmarshalOptions{Merge: true}.Unmarshal(encoded[:length], &r.head)
		}
		if err != nil {
			return err
		}
		encoded = encoded[length:]
	}
	return nil
}

// decode reads a TopicMessage. Data points into encoded, and Topic shares the previous topic's string if it is the same.
func (d *Delivery) decode(encoded []byte, previousTopic string) error {
	for len(encoded) > 0 {
		var f wireField
		length, err := f.consume(encoded)
		if err != nil {
			return err
		}
		encoded = encoded[length:]
		var text *string
		switch {
		case f.number == ackTokenField && f.kind == protowire.VarintType:
			d.token = f.varint
		case f.kind != protowire.BytesType:
		case f.number == dataField:
			d.Data = f.bytes
		case f.number == topicField && string(f.bytes) == previousTopic:
			d.Topic = previousTopic
		case f.number == topicField:
			text = &d.Topic
		case f.number == toField:
			text = &d.To
		case f.number == idField:
			text = &d.ID
		case f.number == traceparentField:
			text = &d.Traceparent
		case f.number == tracestateField:
			text = &d.Tracestate
		}
		if text != nil {
			if !utf8.Valid(f.bytes) {
				return errors.New("a string field of a TopicMessage is not UTF-8")
			}
			*text = string(f.bytes)
		}
	}
	return nil
}

// wireField is one field of an encoded message. It has a value only if that is bytes or a varint.
type wireField struct {
	number protowire.Number
	kind   protowire.Type
	bytes  []byte
	varint uint64
}

// consume reads the first field, and returns its length.
func (f *wireField) consume(encoded []byte) (int, error) {
	var tagLength, length int
	if f.number, f.kind, tagLength = protowire.ConsumeTag(encoded); tagLength < 0 {
		return 0, protowire.ParseError(tagLength)
	}
	switch value := encoded[tagLength:]; f.kind {
	case protowire.BytesType:
		f.bytes, length = protowire.ConsumeBytes(value)
	case protowire.VarintType:
		f.varint, length = protowire.ConsumeVarint(value)
	default:
		length = protowire.ConsumeFieldValue(f.number, f.kind, value)
	}
	if length < 0 {
		return 0, protowire.ParseError(length)
	}
	return tagLength + length, nil
}
