package main

import (
	"fmt"
	"io"
	"log"

	"github.com/google/go-cmp/cmp"
	_ "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	_ "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// All that a client can notice of some methods, in gRPC or JSON. That leaves out the packages of messages.
type schema map[string]string

func (s schema) addMethod(method protoreflect.MethodDescriptor) {
	s[string(method.FullName())] = fmt.Sprintln(method.IsStreamingClient(), s.addMessage(method.Input()),
		method.IsStreamingServer(), s.addMessage(method.Output()))
}

func (s schema) addMessage(message protoreflect.MessageDescriptor) string {
	name := string(message.Name())
	if s[name] != "" {
		return name
	}
	s[name] = "message"
	for i := range message.Fields().Len() {
		field := message.Fields().Get(i)
		text := fmt.Sprintln(field.Number(), field.Cardinality(), field.Kind(), field.JSONName())
		if oneof := field.ContainingOneof(); oneof != nil {
			text += fmt.Sprintln("in", oneof.Name())
		}
		if field.Message() != nil {
			text += s.addMessage(field.Message())
		} else if enum := field.Enum(); enum != nil {
			for j := range enum.Values().Len() {
				text += fmt.Sprintln(enum.Values().Get(j).Name(), enum.Values().Get(j).Number())
			}
		}
		s[name+"."+string(field.Name())] = text
	}
	return name
}

// The files may leave out methods, but no field of those that they have.
func compareDescriptors(input io.Reader) {
	var files descriptorpb.FileDescriptorSet
	check(proto.Unmarshal(must(io.ReadAll(input)), &files))
	ours, theirs := schema{}, schema{}
	for file := range must(protodesc.NewFiles(&files)).RangeFiles {
		for i := range file.Services().Len() {
			methods := file.Services().Get(i).Methods()
			for j := range methods.Len() {
				ours.addMethod(methods.Get(j))
				if original, err := protoregistry.GlobalFiles.FindDescriptorByName(methods.Get(j).FullName()); err == nil {
					theirs.addMethod(original.(protoreflect.MethodDescriptor))
				}
			}
		}
	}
	if diff := cmp.Diff(theirs, ours); diff != "" || len(ours) == 0 {
		log.Fatalf("the descriptors differ (-etcd +troupe):\n%s", diff)
	}
	log.Printf("%d methods, messages and fields agree", len(ours))
}
