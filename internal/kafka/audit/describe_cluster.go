package audit

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/config"
	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/printable"
)

const defaultEntity = "<default>"

var configKinds = map[kmsg.ConfigResourceType]string{
	kmsg.ConfigResourceTypeTopic:         "Topic",
	kmsg.ConfigResourceTypeBroker:        "Broker",
	kmsg.ConfigResourceTypeBrokerLogger:  "BrokerLogger",
	kmsg.ConfigResourceTypeClientMetrics: "ClientMetrics",
	kmsg.ConfigResourceTypeGroupConfig:   "Group",
}

func configResource(kind kmsg.ConfigResourceType, name string) resource {
	return resource{cmp.Or(configKinds[kind], "Unknown"), cmp.Or(name, defaultEntity)}
}

// valueText shows a setting's value only if its key is known to hold no secret. An unknown key may be a
// misspelt password.
func valueText(kind kmsg.ConfigResourceType, name string, value *string) string {
	var key *config.Key
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		key = config.TopicKey(name)
	case kmsg.ConfigResourceTypeBroker:
		key = config.BrokerKey(name)
	case kmsg.ConfigResourceTypeGroupConfig:
		key = config.GroupKey(name)
	case kmsg.ConfigResourceTypeClientMetrics:
		key = config.ClientMetricsKey(name)
	}
	switch {
	case value == nil:
		return "null"
	case key != nil && !key.Sensitive():
		return clip(*value)
	case kind == kmsg.ConfigResourceTypeBrokerLogger && slices.Contains(logLevels, *value):
		return *value
	}
	return printable.Hidden
}

var logLevels = []string{"TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL", "OFF"}

func replaceConfigs(r *report, req *kmsg.AlterConfigsRequest, resp *kmsg.AlterConfigsResponse) {
	results := codes[resource]{}
	for _, answer := range resp.Resources {
		results.set(configResource(answer.ResourceType, answer.ResourceName), answer.ErrorCode)
	}
	for _, change := range req.Resources {
		res := configResource(change.ResourceType, change.ResourceName)
		r.addPart(res, results.of(res), "replace all:")
		for _, c := range change.Configs {
			r.addPart(res, results.of(res), "%s=%s", clip(c.Name), valueText(change.ResourceType, c.Name, c.Value))
		}
	}
}

func alterConfigs(
	r *report, req *kmsg.IncrementalAlterConfigsRequest, resp *kmsg.IncrementalAlterConfigsResponse,
) {
	results := codes[resource]{}
	for _, answer := range resp.Resources {
		results.set(configResource(answer.ResourceType, answer.ResourceName), answer.ErrorCode)
	}
	for _, change := range req.Resources {
		res := configResource(change.ResourceType, change.ResourceName)
		for _, c := range change.Configs {
			code, name, value := results.of(res), clip(c.Name), valueText(change.ResourceType, c.Name, c.Value)
			switch c.Op {
			case kmsg.IncrementalAlterConfigOpDelete:
				r.addPart(res, code, "-%s", name)
			case kmsg.IncrementalAlterConfigOpAppend:
				r.addPart(res, code, "%s+=%s", name, value)
			case kmsg.IncrementalAlterConfigOpSubtract:
				r.addPart(res, code, "%s-=%s", name, value)
			default:
				r.addPart(res, code, "%s=%s", name, value)
			}
		}
	}
}

func updateFeatures(r *report, req *kmsg.UpdateFeaturesRequest, resp *kmsg.UpdateFeaturesResponse) {
	results := codes[string]{}
	for _, answer := range resp.Results {
		results.set(answer.Feature, answer.ErrorCode)
	}
	for _, f := range req.FeatureUpdates {
		code := cmp.Or(resp.ErrorCode, results[f.Feature]) // Since version 2, the response lists no features.
		r.add(resource{"Feature", f.Feature}, code, fmt.Sprint("level=", f.MaxVersionLevel))
	}
}

func unregisterBroker(r *report, req *kmsg.UnregisterBrokerRequest, resp *kmsg.UnregisterBrokerResponse) {
	r.add(resource{"Broker", fmt.Sprint(req.BrokerID)}, resp.ErrorCode, "")
}

func unregisterController(
	r *report, req *kmsg.UnregisterControllerRequest, resp *kmsg.UnregisterControllerResponse,
) {
	r.add(resource{"Controller", fmt.Sprint(req.ControllerID)}, resp.ErrorCode, "")
}

func addVoter(r *report, req *kmsg.AddRaftVoterRequest, resp *kmsg.AddRaftVoterResponse) {
	directory := meta.UUID(req.VoterDirectoryID)
	r.add(resource{"Controller", fmt.Sprint(req.VoterID)}, resp.ErrorCode, "directory="+directory.String())
}

func removeVoter(r *report, req *kmsg.RemoveRaftVoterRequest, resp *kmsg.RemoveRaftVoterResponse) {
	directory := meta.UUID(req.VoterDirectoryID)
	r.add(resource{"Controller", fmt.Sprint(req.VoterID)}, resp.ErrorCode, "directory="+directory.String())
}
