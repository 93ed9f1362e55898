package request

import "github.com/twmb/franz-go/pkg/kmsg"

// Metadata asks for the brokers and the named topics, or without names for all topics. It creates none.
func Metadata(topics ...string) *kmsg.MetadataRequest {
	req := new(kmsg.MetadataRequest)
	for _, name := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	return req
}

// AllBrokers asks for the registered brokers. From version 2 on, the response includes the fenced ones.
func AllBrokers() *kmsg.DescribeClusterRequest {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeFencedBrokers = true
	return req
}

// Configs asks for some keys of the named resources, or without keys for all.
func Configs(kind kmsg.ConfigResourceType, names []string, keys ...string) *kmsg.DescribeConfigsRequest {
	req := new(kmsg.DescribeConfigsRequest)
	for _, name := range names {
		req.Resources = append(req.Resources,
			kmsg.DescribeConfigsRequestResource{ResourceType: kind, ResourceName: name, ConfigNames: keys})
	}
	return req
}
