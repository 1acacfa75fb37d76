package boot

import (
	"os"
	"path/filepath"

	"github.com/okapi-kv/okapi/internal/config"
	"github.com/okapi-kv/okapi/internal/replica/cluster"
	"github.com/okapi-kv/okapi/internal/support/vfs"
)

// reserveShare is the part of a small disk that is kept free: one fourth. There, --disk-reserve would leave too little
// space for data.
const reserveShare = 4

// FitReserve returns the space to keep free on the disks of the data directory and of the log. This is the value of
// --disk-reserve. If that is more than half of the smaller disk, the result is smaller, and fits is false.
func FitReserve(cfg *config.Config) (reserve int64, fits bool) {
	log := filepath.Join(config.DataFolder(cfg), cluster.LogFolder)
	if cfg.WALDir != "" && !isFolder(log) {
		log = cfg.WALDir
	}
	if all := min(diskBytes(cfg.DataDir), diskBytes(log)); all > 0 && cfg.DiskReserveBytes > all/2 {
		return all / reserveShare, false
	}
	return cfg.DiskReserveBytes, true
}

// diskBytes returns the size of the disk on which a folder is, or will be; 0 if that is unknown.
func diskBytes(folder string) int64 {
	folder, err := filepath.Abs(folder)
	for err == nil && !isFolder(folder) && folder != filepath.Dir(folder) {
		folder = filepath.Dir(folder)
	}
	return vfs.DiskBytes(folder)
}

func isFolder(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.IsDir()
}
