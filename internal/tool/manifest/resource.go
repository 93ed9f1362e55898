package manifest

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/kalda/kalda/internal/core/desired"
)

// This file reads what all resources of Kubernetes share, and decides which of them count. strimzi.go reads
// the spec of those that do.
//
// An unknown key is an error everywhere but in status, as it is for kubectl. Ignoring a misspelt key would
// select its default, and the defaults of an ACL are "allow" and "from every host".

const (
	strimziGroup      = "kafka.strimzi.io"
	clusterLabel      = "strimzi.io/cluster"
	managedAnnotation = "strimzi.io/managed"
	pauseAnnotation   = "strimzi.io/pause-reconciliation"

	topicKind = "KafkaTopic"
	userKind  = "KafkaUser"
)

var (
	strimziVersions = []string{"v1alpha1", "v1beta1", "v1beta2", "v1"}
	metadataKeys    = []string{
		"name", "namespace", "labels", "annotations", "generateName", "uid", "resourceVersion", "generation",
		"creationTimestamp", "deletionTimestamp", "deletionGracePeriodSeconds", "ownerReferences", "finalizers",
		"managedFields", "selfLink", "clusterName",
	}
)

// isKubernetesResource reports whether a document has the key apiVersion or kind.
func isKubernetesResource(root *yaml.Node) bool {
	for i := 0; root.Kind == yaml.MappingNode && i < len(root.Content); i += 2 {
		if key := root.Content[i].Value; key == "apiVersion" || key == "kind" {
			return true
		}
	}
	return false
}

// object holds a mapping's values by key. As in Kubernetes, a key with an empty value is absent.
type object map[string]*yaml.Node

// object reads a mapping, which may be absent. If known is not empty, any other key is an error.
func (r *reader) object(n *yaml.Node, what string, known ...string) object {
	values := object{}
	if n == nil {
		return values
	}
	for _, f := range r.mapping(n, what) {
		if len(known) > 0 && !slices.Contains(known, f.name) {
			r.failUnknownKey(f, what, known)
		} else if !isNull(f.value) {
			values[f.name] = f.value
		}
	}
	return values
}

// optionalText returns "" for an absent key.
func (r *reader) optionalText(o object, key string) (text string) {
	if o[key] != nil {
		text, _ = r.text(o[key], key)
	}
	return text
}

// resource is a KafkaTopic or a KafkaUser.
type resource struct {
	kind, name string
	place      desired.Place
	metadata   object
}

func (res *resource) String() string { return "the " + res.kind + " " + res.name }

// readResource reads a resource of Kubernetes, or a list of them.
func (r *reader) readResource(root *yaml.Node) {
	errorsBefore := len(r.Errors)
	top := r.object(root, "a resource")
	apiVersion, kind := r.optionalText(top, "apiVersion"), r.optionalText(top, "kind")
	group, version, _ := strings.Cut(apiVersion, "/")
	isWanted := kind == topicKind || kind == userKind
	lowerKind := strings.ToLower(kind)
	isAlmostWanted := strings.HasPrefix(lowerKind, "kafkato") || strings.HasPrefix(lowerKind, "kafkaus")
	switch {
	case len(r.Errors) > errorsBefore:
	case apiVersion == "" || kind == "":
		r.failf(root, "a resource of Kubernetes needs both apiVersion and kind")
	case kind == "List" || kind == topicKind+"List" || kind == userKind+"List":
		r.readItems(root, kind)
	case isWanted && (group != strimziGroup || !slices.Contains(strimziVersions, version)):
		r.failf(top["apiVersion"], "the apiVersion of a %s must be %s/ and one of %s, but is %q",
			kind, strimziGroup, strings.Join(strimziVersions, ", "), apiVersion)
	case isWanted:
		r.readStrimziResource(root, kind)
	case isAlmostWanted && group == strimziGroup:
		r.failf(top["kind"], "Strimzi has no kind %q; write %s or %s", kind, topicKind, userKind)
	default:
		name := r.optionalText(r.object(top["metadata"], "metadata"), "name")
		r.Warnf(r.place(root), "the %s is skipped, because only a %s or a %s is read",
			strings.TrimSpace(kind+" "+name), topicKind, userKind)
	}
}

func (r *reader) readItems(list *yaml.Node, kind string) {
	items := r.object(list, "the "+kind, "apiVersion", "kind", "metadata", "items")["items"]
	if items == nil {
		return
	}
	for _, item := range r.list(items, "items") {
		r.readResource(item)
	}
}

func (r *reader) readStrimziResource(root *yaml.Node, kind string) {
	top := r.object(root, "a "+kind, "apiVersion", "kind", "metadata", "spec", "status")
	res := &resource{kind: kind, place: r.place(root)}
	res.metadata = r.object(top["metadata"], "metadata", metadataKeys...)
	if res.name = r.optionalText(res.metadata, "name"); res.name == "" {
		r.failf(root, "a %s needs metadata.name", kind)
		return
	}
	if !r.isForThisCluster(res) {
		return
	}
	r.hasSection = true
	if why := r.whyInactive(res); why != "" {
		r.Warnf(res.place, "%s is skipped, because %s", res, why)
	} else if kind == topicKind {
		r.readKafkaTopic(res, top["spec"])
	} else {
		r.readKafkaUser(res, top["spec"])
	}
}

// whyInactive returns why Strimzi's operator would leave Kafka alone for a resource, or "".
func (r *reader) whyInactive(res *resource) (why string) {
	if res.metadata["deletionTimestamp"] != nil {
		return "Kubernetes is deleting it"
	}
	if res.metadata["annotations"] == nil {
		return ""
	}
	for _, f := range r.mapping(res.metadata["annotations"], "annotations") {
		isPause := f.name == pauseAnnotation
		isManaged := f.name == managedAnnotation && res.kind == topicKind
		if !isPause && !isManaged {
			if strings.HasPrefix(f.name, "strimzi") {
				r.Warnf(r.place(f.key), "the annotation %s has no effect on %s", f.name, res)
			}
			continue
		}
		value, ok := r.text(f.value, f.name)
		switch {
		case ok && value != "true" && value != "false":
			r.failType(f.value, f.name, `"true" or "false"`)
		case isPause && value == "true":
			why = "its reconciliation is paused"
		case isManaged && value == "false":
			why = "it has " + managedAnnotation + `: "false"`
		}
	}
	return why
}
