package standin

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"

	"github.com/kalda/kalda/test/kubernetes/kubeapi"
)

type claim struct {
	Metadata kubeapi.Metadata
	Spec     struct {
		VolumeName  string
		AccessModes []string
	}
}

// volumeDir is in the private /run, so the mounts there end with the namespaces.
func volumeDir(name string) string { return filepath.Join("/run/volumes", name) }

// claimChanged provisions a volume, which Kubernetes' controller then binds.
func (c *cluster) claimChanged(claim *claim, deleted bool) {
	if deleted || claim.Spec.VolumeName != "" {
		return
	}
	m := claim.Metadata
	// The balancer looks at free space, so a volume needs a file system of its own.
	report(os.MkdirAll(volumeDir(m.UID), 0o700))
	report(c.env.Run("", nil, "mount", "-t", "tmpfs", "-o", "size=200m", "volume", volumeDir(m.UID)))
	report(c.api.Create("/api/v1/persistentvolumes", fields{
		"metadata": fields{"name": m.UID},
		"spec": fields{
			"capacity":    fields{"storage": "1Pi"},
			"accessModes": claim.Spec.AccessModes,
			"hostPath":    fields{"path": volumeDir(m.UID)},
			"claimRef":    fields{"namespace": m.Namespace, "name": m.Name, "uid": m.UID},
		},
	}))
}

func (c *cluster) secretChanged(secret *kubeapi.Secret, deleted bool) {
	if !deleted {
		report(project(volumeDir(secret.Metadata.UID), secret.Data))
	}
}

// project updates a folder as the kubelet does: each file is a link through ..data, which changes in one step.
func project(dir string, files map[string][]byte) error {
	version := ".." + rand.Text()
	err := os.MkdirAll(filepath.Join(dir, version), 0o755)
	for name, data := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, version, name), data, 0o644))
	}
	link := filepath.Join(dir, "..data")
	err = errors.Join(err, os.Symlink(version, link+"_tmp"), os.Rename(link+"_tmp", link))
	for name := range files {
		_ = os.Symlink("..data/"+name, filepath.Join(dir, name)) // It may exist.
	}
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		if name := entry.Name(); files[name] == nil && name != version && name != "..data" {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, name)))
		}
	}
	return err
}

// prepareMounts returns Docker's flags for the pod's volumes and for the files of its resolver.
func (p *pod) prepareMounts() (flags []string, err error) {
	dirs := map[string]string{}
	for _, volume := range p.Spec.Volumes {
		if dirs[volume.Name], err = p.prepareVolume(volume); err != nil {
			return nil, err
		}
	}
	for _, m := range p.Spec.Containers[0].VolumeMounts {
		flags = append(flags, fmt.Sprintf("--mount=type=bind,src=%s,dst=%s,readonly=%t", dirs[m.Name], m.MountPath, m.ReadOnly))
	}
	etc, domain := volumeDir(p.Metadata.UID), p.Metadata.Namespace+".svc.cluster.local"
	names := p.Metadata.Name
	if p.Spec.Subdomain != "" {
		names = fmt.Sprintf("%s.%s.%s %[1]s", p.Metadata.Name, p.Spec.Subdomain, domain)
	}
	files := map[string][]byte{
		"hosts":       fmt.Appendf(nil, "127.0.0.1 localhost\n%s %s\n", p.ip, names),
		"resolv.conf": fmt.Appendf(nil, "nameserver %s\nsearch %s svc.cluster.local cluster.local\noptions ndots:5\n", gateway, domain),
	}
	for name := range files {
		flags = append(flags, fmt.Sprintf("--volume=%s/%s:/etc/%[2]s:ro", etc, name))
	}
	return flags, project(etc, files)
}

func (p *pod) prepareVolume(volume kubeapi.Volume) (dir string, err error) {
	dirOf := func(resource string) (string, error) {
		var object kubeapi.Object
		err := p.cluster.api.Get(kubeapi.Path(p.Metadata.Namespace, resource), &object)
		return volumeDir(object.Metadata.UID), err
	}
	dir = volumeDir(p.Metadata.UID + "." + volume.Name)
	switch {
	case volume.Secret != nil:
		return dirOf("secrets/" + volume.Secret.SecretName)
	case volume.ConfigMap != nil:
		return dir, p.projectConfigMap(dir, volume.ConfigMap.Name)
	case volume.Projected != nil:
		return dir, p.projectToken(dir)
	case volume.PersistentVolumeClaim != nil:
		if dir, err = dirOf("persistentvolumeclaims/" + volume.PersistentVolumeClaim.ClaimName); err != nil {
			return "", err
		}
		err = os.MkdirAll(filepath.Join(dir, "lost+found"), 0o700) // as on ext4
	default:
		err = os.MkdirAll(dir, 0o700)
	}
	return dir, errors.Join(err, os.Chown(dir, 0, p.Spec.SecurityContext.FSGroup), os.Chmod(dir, os.ModeSetgid|0o775))
}

// projectConfigMap does not follow later changes, because only a Job mounts a ConfigMap.
func (p *pod) projectConfigMap(dir, name string) error {
	var configMap struct{ Data map[string]string }
	if err := p.cluster.api.Get(kubeapi.Path(p.Metadata.Namespace, "configmaps/"+name), &configMap); err != nil {
		return err
	}
	files := map[string][]byte{}
	for key, text := range configMap.Data {
		files[key] = []byte(text)
	}
	return project(dir, files)
}

func (p *pod) projectToken(dir string) error {
	var reply struct{ Status struct{ Token string } }
	path := kubeapi.Path(p.Metadata.Namespace, "serviceaccounts/"+p.Spec.ServiceAccountName+"/token")
	if err := p.cluster.api.Call(http.MethodPost, path, fields{}, &reply); err != nil {
		return err
	}
	authority, err := os.ReadFile(p.cluster.authority)
	if err != nil {
		return err
	}
	return project(dir, map[string][]byte{"token": []byte(reply.Status.Token), "ca.crt": authority})
}
