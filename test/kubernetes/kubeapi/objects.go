package kubeapi

import (
	"regexp"
	"slices"
)

// Metadata is what every object has. The types here hold only the fields that the suite reads.
type Metadata struct {
	Name, Namespace, UID       string
	Labels, Annotations        map[string]string
	DeletionGracePeriodSeconds *int
}

// Object is an object of any kind.
type Object struct{ Metadata Metadata }

// Pod is a pod, or the template of one.
type Pod struct {
	Metadata Metadata
	Spec     struct {
		NodeName, Subdomain, RestartPolicy, ServiceAccountName string

		SecurityContext struct{ RunAsUser, RunAsGroup, FSGroup int }
		Containers      []Container
		Volumes         []Volume
	}
	Status struct {
		Phase, HostIP     string
		Conditions        []Condition
		ContainerStatuses []struct{ RestartCount int }
	}
}

// Condition is a part of a status.
type Condition struct{ Type, Status string }

// Ready reports whether the pod is ready, and is not being deleted.
func (p *Pod) Ready() bool {
	isDeleted := p.Metadata.DeletionGracePeriodSeconds != nil
	return !isDeleted && slices.Contains(p.Status.Conditions, Condition{"Ready", "True"})
}

// Container is a container of a pod.
type Container struct {
	Name, Image   string
	Command, Args []string
	Env           []struct {
		Name, Value string
		ValueFrom   struct{ FieldRef struct{ FieldPath string } }
	}
	VolumeMounts []struct {
		Name, MountPath string
		ReadOnly        bool
	}
	Resources       struct{ Limits struct{ CPU, Memory string } }
	SecurityContext struct{ ReadOnlyRootFilesystem bool }

	StartupProbe, LivenessProbe, ReadinessProbe *Probe
}

var reference = regexp.MustCompile(`\$\$|\$\(\w+\)`)

// CommandLine returns the command and its arguments, with $(NAME) and $$ expanded as the kubelet does.
func (c *Container) CommandLine(variables map[string]string) []string {
	words := slices.Concat(c.Command, c.Args)
	for i, word := range words {
		words[i] = reference.ReplaceAllStringFunc(word, func(match string) string {
			if match == "$$" {
				return "$"
			}
			if value, ok := variables[match[2:len(match)-1]]; ok {
				return value
			}
			return match
		})
	}
	return words
}

// Probe is an HTTP probe.
type Probe struct {
	HTTPGet struct {
		Scheme, Path string
		Port         int
	}
	PeriodSeconds, TimeoutSeconds, FailureThreshold int
}

// Volume is a volume of a pod. With none of the sources, it is an emptyDir.
type Volume struct {
	Name                  string
	Secret                *struct{ SecretName string }
	ConfigMap             *struct{ Name string }
	PersistentVolumeClaim *struct{ ClaimName string }
	Projected             *struct{} // the service account's token
}

// Secret is a secret.
type Secret struct {
	Metadata Metadata
	Data     map[string][]byte
}

// Path returns the path of a collection or an object of the core API, such as "pods/NAME".
func Path(namespace, resource string) string {
	return "/api/v1/namespaces/" + namespace + "/" + resource
}
