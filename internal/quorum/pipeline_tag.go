package quorum

import (
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/kraft"
	"github.com/kalda/kalda/internal/format/tags"
)

func setPipelineRequest(fields *kmsg.Tags, p *kraft.PipelineRequest) {
	if p != nil {
		value := kbin.AppendInt64(make([]byte, 0, 10), int64(p.ID))
		fields.Set(tags.QuorumPipeline, kbin.AppendInt16(value, int16(p.Width)))
	}
}

func setPipelineResponse(fields *kmsg.Tags, p *kraft.PipelineResponse) {
	if p != nil {
		value := kbin.AppendInt64(make([]byte, 0, 16), int64(p.From))
		fields.Set(tags.QuorumPipeline, kbin.AppendInt64(value, p.Parked.Microseconds()))
	}
}

func decodePipelineRequest(fields *kmsg.Tags) *kraft.PipelineRequest {
	r := pipelineTagReader(fields)
	id, width := r.Int64(), r.Int16()
	if !r.Ok() {
		return nil
	}
	return &kraft.PipelineRequest{ID: uint64(id), Width: int(width)}
}

func decodePipelineResponse(fields *kmsg.Tags) *kraft.PipelineResponse {
	r := pipelineTagReader(fields)
	from, parked := r.Int64(), r.Int64()
	if !r.Ok() {
		return nil
	}
	return &kraft.PipelineResponse{From: kraft.Offset(from), Parked: time.Duration(parked) * time.Microsecond}
}

func pipelineTagReader(fields *kmsg.Tags) (r kbin.Reader) {
	r.Src, _ = tags.Lookup(fields, tags.QuorumPipeline)
	return r
}
