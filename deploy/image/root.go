package main

import (
	"archive/tar"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// The user and the group of the server, as in ZooKeeper's image.
const user = 1000

// capability lets the server use files of other users, such as keys of root, if the container allows that. The server
// turns it on only when it needs it (internal/support/vfs/capability_linux.go). A container without CAP_DAC_OVERRIDE
// starts too, because the capability is only permitted, not effective. The value is a struct vfs_cap_data.
const capability = "\x00\x00\x00\x02" + "\x02\x00\x00\x00" + "\x00\x00\x00\x00" + "\x00\x00\x00\x00" + "\x00\x00\x00\x00"

// dataFolders are the folders of ZooKeeper and etcd images for data, configuration and logs. If Docker makes a volume
// for one, the volume gets its owner, so the server can write there.
var dataFolders = []string{
	"data", "datalog", "logs", "conf",
	"default.etcd", "etcd", "etcd-data", "var/lib/etcd", "var/etcd",
	"bitnami", "bitnami/zookeeper", "bitnami/zookeeper/data", "bitnami/etcd", "bitnami/etcd/data",
	"var/lib/zookeeper", "var/lib/zookeeper/data", "var/lib/zookeeper/log",
}

// folders are all other folders.
var folders = []string{"bin", "usr", "usr/local", "usr/local/bin", "usr/local/lib", "usr/local/lib/okapi", "etc", "etc/ssl", "etc/ssl/certs", "var", "var/lib", "usr/share", "usr/share/doc", "usr/share/doc/okapi", "opt", "opt/bitnami", "opt/bitnami/scripts", "opt/bitnami/scripts/etcd", "opt/bitnami/etcd", "opt/bitnami/etcd/bin"}

// links are other names of okapi and etcdctl. Commands, entrypoints and health checks for other images use them.
var links = [][2]string{
	{"usr/local/bin/etcd", "okapi"},
	{"usr/local/bin/zkServer.sh", "okapi"},
	{"bin/zkServer.sh", "/usr/local/bin/okapi"},
	{"docker-entrypoint.sh", "/usr/local/bin/okapi"},
	{"opt/bitnami/scripts/etcd/healthcheck.sh", "/usr/local/bin/okapi"},
	{"opt/bitnami/etcd/bin/etcd", "/usr/local/bin/okapi"},
	{"opt/bitnami/etcd/bin/etcdctl", "/usr/local/bin/etcdctl"},
	{"usr/local/lib/okapi/etcdctl", "/usr/local/bin/okapi"},
}

// texts are files that programs need.
var texts = [][2]string{
	{"etc/passwd", "root:x:0:0:root:/:/bin/sh\nokapi:x:1000:1000:okapi:/data:/bin/sh\n"},
	{"etc/group", "root:x:0:\nokapi:x:1000:\n"},
}

// root writes the files of an image into an archive.
type root struct {
	*tar.Writer
	created time.Time
}

// writeRoot writes all files of the image, with the programs of a folder.
func writeRoot(programs, name string, created time.Time) error {
	file, err := os.Create(name)
	if err != nil {
		return err
	}
	defer file.Close()
	r := root{tar.NewWriter(file), created}
	names, err := shellNames()
	if err != nil {
		return err
	}
	for _, folder := range folders {
		err = errors.Join(err, r.add(folder, tar.Header{Typeflag: tar.TypeDir, Mode: 0o755}, nil))
	}
	for _, folder := range dataFolders {
		err = errors.Join(err, r.add(folder, tar.Header{Typeflag: tar.TypeDir, Mode: 0o755, Uid: user, Gid: user}, nil))
	}
	err = errors.Join(err, r.add("tmp", tar.Header{Typeflag: tar.TypeDir, Mode: 0o1777}, nil))
	licences, wrong := licencesOf(programs)
	err = errors.Join(err, wrong)
	for _, text := range slices.Concat(licences, texts, authorities()) {
		err = errors.Join(err, r.add(text[0], tar.Header{Typeflag: tar.TypeReg, Mode: 0o644, Size: int64(len(text[1]))}, strings.NewReader(text[1])))
	}
	err = errors.Join(err, r.program("usr/local/bin/okapi", filepath.Join(programs, "okapi"), map[string]string{"SCHILY.xattr.security.capability": capability}),
		r.program("usr/local/bin/etcdctl", filepath.Join(programs, "etcdctl"), nil), r.program("bin/sh", filepath.Join(programs, "sh"), nil))
	for _, name := range names {
		if name != "sh" {
			err = errors.Join(err, r.link("bin/"+name, "sh"))
		}
	}
	for _, link := range links {
		err = errors.Join(err, r.link(link[0], link[1]))
	}
	return errors.Join(err, r.Close(), file.Close())
}

// licencesOf returns the licences of okapi, and of all that the programs in a folder are made of.
func licencesOf(programs string) ([][2]string, error) {
	own, err := os.ReadFile("../../LICENSE")
	if err != nil {
		return nil, err
	}
	others, err := output("go", "-C", "../..", "run", "./deploy/licences", filepath.Join(programs, "okapi"), filepath.Join(programs, "etcdctl"), filepath.Join(programs, "sh"))
	return [][2]string{{"usr/share/doc/okapi/LICENSE", string(own)}, {"usr/share/doc/okapi/licences.txt", others}}, err
}

func (r root) add(name string, header tar.Header, content io.Reader) error {
	header.Name, header.ModTime = name, r.created
	if header.Typeflag == tar.TypeDir {
		header.Name += "/"
	}
	if err := r.WriteHeader(&header); err != nil || content == nil {
		return err
	}
	_, err := io.Copy(r, content)
	return err
}

func (r root) link(name, to string) error {
	return r.add(name, tar.Header{Typeflag: tar.TypeSymlink, Mode: 0o777, Linkname: to}, nil)
}

func (r root) program(name, file string, records map[string]string) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	return r.add(name, tar.Header{Typeflag: tar.TypeReg, Mode: 0o755, Size: info.Size(), PAXRecords: records}, f)
}

// shellNames gets the names of the shell's programs from the shell itself.
func shellNames() ([]string, error) {
	text, err := output("go", "run", "./shell", "--names")
	return strings.Fields(text), err
}
