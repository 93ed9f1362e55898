// Package kubernetes tests the Helm chart. The suite chart lints and renders it, and the suite kubernetes
// installs it.
//
// The second suite uses the cluster of -kubeconfig, and the image of -image there. It never reads $KUBECONFIG
// or ~/.kube. Without those flags it starts the cluster of package standin, and runs itself with them.
// -only selects scenarios.
//
// Each scenario creates and deletes a namespace, in which its clients run as pods. A given cluster needs five
// machines and a default storage class. The scenario dedicated also needs three zones, ReadWriteMany claims,
// and node ports that this machine can reach. The scenarios previous and previous-zookeeper need the
// previous release's image in the same repository, with its version as the tag. The scenario static-voters
// needs that of 0.4.0.
//
// Helm, the control plane and Docker are real. The kubelet, DNS, Services and volumes are stand-ins. The
// NetworkPolicy is stored but not enforced. LoadBalancer Services, S3, the Prometheus Operator's objects and
// Argo CD's annotations are only rendered. With -v, each step prints its longest pause between two writes.
package kubernetes
