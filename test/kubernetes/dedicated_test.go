//go:build processes

package kubernetes

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kalda/kalda/internal/security/certs/certtest"
	"github.com/kalda/kalda/test/kubernetes/kubeapi"
)

// testDedicatedControllers also covers racks and tiered storage. Its client is outside the cluster.
func testDedicatedControllers(r *release) {
	zones := r.zonesByAddress()
	addresses := slices.Sorted(maps.Keys(zones))
	ca := certtest.NewCA(r.T)
	r.issueCertificate(ca, ca.TrustStore(), addresses...)
	r.must(r.api.Create(r.path("persistentvolumeclaims"), fields{
		"metadata": fields{"name": "remote"},
		"spec": fields{
			"accessModes": []string{"ReadWriteMany"}, "resources": fields{"requests": fields{"storage": "1Gi"}},
		},
	}))
	r.set("pod.minReadySeconds=0")
	r.must(r.helm("install"))
	r.awaitServers(6)

	keyPair := ca.Issue("client").Path
	certificate, err := tls.LoadX509KeyPair(keyPair, keyPair)
	r.must(err)
	config := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{certificate}}
	config.RootCAs.AddCert(ca.Certificate)
	client, err := kgo.NewClient(kgo.SeedBrokers(net.JoinHostPort(addresses[0], "30090")), kgo.DialTLSConfig(config),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	r.must(err)
	defer client.Close()
	admin := kadm.NewClient(client)
	brokers, err := admin.ListBrokers(r.Ctx)
	r.must(err)
	racks := map[string]bool{}
	for _, b := range brokers {
		if b.Rack == nil || *b.Rack != zones[b.Host] || b.Port != 30091+b.NodeID {
			r.T.Fatalf("a wrong rack or address: %+v", b)
		}
		racks[*b.Rack] = true
	}
	if len(racks) != 3 {
		r.T.Fatalf("the brokers' racks are %v", racks)
	}
	r.passed("dedicated controllers, racks and outside access")

	r.checkTiering(client)
	r.mustRefuse(r.command("kubectl", "scale", "statefulset/kk-controller", "--replicas=5"), "voters is fixed")
	r.mustRefuse(r.command("kubectl", "scale", "statefulset/kk", "--replicas=4"), "needs a Service")
	r.mustRefuse(r.helm("upgrade", "replicas=2"), "could hold only 2")
	r.must(r.helm("upgrade", "replicas=4"))
	r.await(func() error {
		dirs, err := admin.DescribeBrokerLogDirs(r.Ctx, 3, nil)
		if err == nil && len(dirs.SortedPartitions()) == 0 {
			err = errors.New("the new broker is empty")
		}
		return err
	})
	r.must(r.helm("upgrade"))
	r.passed("3 to 4 to 3 brokers")
	r.checkUpgradeWaitsFor("kk-controller-1000", "kk-controller-1002", `config.num\.partitions=2`)
	r.passed("an upgrade waits for a controller that is down")
}

func (r *release) zonesByAddress() map[string]string {
	var machines struct {
		Items []struct {
			Metadata kubeapi.Metadata
			Status   struct {
				Addresses []struct{ Type, Address string }
			}
		}
	}
	r.must(r.api.Get("/api/v1/nodes", &machines))
	zones := map[string]string{}
	for _, machine := range machines.Items {
		for _, a := range machine.Status.Addresses {
			if a.Type == "InternalIP" {
				zones[a.Address] = machine.Metadata.Labels["topology.kubernetes.io/zone"]
			}
		}
	}
	return zones
}

// checkTiering reads a record that is no longer on the leader's volume.
func (r *release) checkTiering(client *kgo.Client) {
	ctx, cancel := context.WithTimeout(r.Ctx, 10*time.Minute)
	defer cancel()
	admin := kadm.NewClient(client)
	_, err := admin.CreateTopic(ctx, 1, -1, map[string]*string{
		"remote.storage.enable": new("true"), "segment.bytes": new("1048576"), "local.retention.bytes": new("1"),
	}, "tiered")
	r.must(err)
	value := bytes.Repeat([]byte("x"), 600_000)
	for range 4 {
		r.must(client.ProduceSync(ctx, &kgo.Record{Topic: "tiered", Value: value}).FirstErr())
	}
	r.await(func() error {
		offsets, err := admin.ListLocalLogStartOffsets(ctx, "tiered")
		if start, _ := offsets.Lookup("tiered", 0); err == nil && start.Offset <= 0 {
			err = errors.New("the first segment is still local")
		}
		return err
	})
	client.AddConsumeTopics("tiered")
	fetched := client.PollRecords(ctx, 1)
	r.must(fetched.Err())
	if first := fetched.Records()[0]; first.Offset != 0 || !bytes.Equal(first.Value, value) {
		r.T.Fatalf("read %d bytes at offset %d", len(first.Value), first.Offset)
	}
	r.passed("tiered storage")
}
