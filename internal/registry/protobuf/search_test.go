//go:build unix

package protobuf

import (
	"syscall"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/kalda/kalda/internal/web/jsonmatch"
)

// rebuild gives the library its own descriptors, with which it is faster than with the compiler's.
func rebuild(b *testing.B, file protoreflect.FileDescriptor, files *protoregistry.Files) protoreflect.FileDescriptor {
	for i := range file.Imports().Len() {
		rebuild(b, file.Imports().Get(i).FileDescriptor, files)
	}
	built, err := protodesc.NewFile(protodesc.ToFileDescriptorProto(file), files)
	if err != nil {
		b.Fatal(err)
	}
	files.RegisterFile(built)
	return built
}

func cpuNanos() int64 {
	var usage syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	return usage.Utime.Nano() + usage.Stime.Nano()
}

// BenchmarkSearch decodes a record and tests a field, as the console's search does, with either decoder.
func BenchmarkSearch(b *testing.B) {
	s := mustParse(b, sample(b, "proto3.proto"))
	payload := roundTrip(b, s, order, "Order")
	descriptor := rebuild(b, s.file, new(protoregistry.Files)).Messages().ByName("Order")
	library := func(dst, payload []byte) ([]byte, error) {
		_, fields, _ := s.splitPayload(payload)
		m := dynamicpb.NewMessage(descriptor)
		if err := (proto.UnmarshalOptions{AllowPartial: true}).Unmarshal(fields, m); err != nil {
			return nil, err
		}
		return protojson.MarshalOptions{AllowPartial: true, UseProtoNames: true, EmitDefaultValues: true}.MarshalAppend(dst, m)
	}
	condition, err := jsonmatch.ParseField("labels.region=eu-north")
	if err != nil {
		b.Fatal(err)
	}
	for name, decode := range map[string]func(dst, payload []byte) ([]byte, error){"own": s.Decode, "protojson": library} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			var out []byte
			start := cpuNanos()
			for b.Loop() {
				if out, err = decode(out[:0], payload); err != nil || !condition.In(out) {
					b.Fatalf("decode() = %s, %v; want a value that meets the condition, nil", out, err)
				}
			}
			b.ReportMetric(float64(cpuNanos()-start)/float64(b.N), "cpu-ns/op")
		})
	}
}
