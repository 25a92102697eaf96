package main

import (
	"fmt"
	"io"
	"log"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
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

// The file may leave out methods, but no field of those that it has.
func compareDescriptors(input io.Reader) {
	var file descriptorpb.FileDescriptorProto
	check(proto.Unmarshal(must(io.ReadAll(input)), &file))
	services := must(protodesc.NewFile(&file, nil)).Services()
	ours, theirs := schema{}, schema{}
	for i := range services.Len() {
		service := services.Get(i)
		for j := range service.Methods().Len() {
			method := service.Methods().Get(j)
			ours.addMethod(method)
			original := pb.File_rpc_proto.Services().ByName(service.Name())
			if original != nil && original.Methods().ByName(method.Name()) != nil {
				theirs.addMethod(original.Methods().ByName(method.Name()))
			}
		}
	}
	if diff := cmp.Diff(theirs, ours); diff != "" || len(ours) == 0 {
		log.Fatalf("the descriptors differ (-etcd +troupe):\n%s", diff)
	}
	log.Printf("%d methods, messages and fields agree", len(ours))
}
