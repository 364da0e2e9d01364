package page

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"
)

//go:embed files
var embedded embed.FS

// file is a file of the page, ready to be sent.
type file struct {
	kind          string
	plain, packed []byte
	tag           string
}

// kinds are the content types of files, by extension.
var kinds = map[string]string{
	".html": "text/html; charset=utf-8", ".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml",
}

// version is part of the URLs by which the index refers to the files: a browser caches them, and fetches new ones after an upgrade.
var version string

// files returns the files by their names. They are compressed on first use.
var files = sync.OnceValue(func() map[string]*file {
	list := map[string]*file{}
	sum := sha256.New()
	err := fs.WalkDir(embedded, "files", func(at string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := embedded.ReadFile(at)
		name := strings.TrimPrefix(at, "files/")
		list[name] = &file{kind: kinds[path.Ext(name)], plain: data}
		_, _ = sum.Write(data) // writing to a hash cannot fail
		return err
	})
	if err != nil {
		bug("the files in the binary cannot be read: %v", err)
	}
	join(list)
	index := list["index.html"]
	version = hex.EncodeToString(sum.Sum(nil)[:6])
	index.plain = bytes.ReplaceAll(index.plain, []byte(`"page/`), []byte(`"page/`+version+`/`))
	for _, f := range list {
		f.pack()
	}
	return list
})

func (f *file) pack() {
	var packed bytes.Buffer
	z, _ := gzip.NewWriterLevel(&packed, gzip.BestCompression) // the level is valid
	_, _ = z.Write(f.plain)                                    // writing to a buffer cannot fail
	_ = z.Close()
	f.packed = packed.Bytes()
	sum := sha256.Sum256(f.plain)
	f.tag = hex.EncodeToString(sum[:8])
}

// answer sends the file, unless the browser has it cached. A file that is requested by its version is immutable.
func (f *file) answer(w http.ResponseWriter, r *http.Request, versioned bool) {
	h := w.Header()
	h.Set("Content-Type", f.kind)
	h.Set("Cache-Control", "no-cache") // revalidated each time, and sent if it has changed
	if versioned {
		h.Set("Cache-Control", "max-age=31536000, immutable")
	}
	h.Set("Vary", "Accept-Encoding")
	data, tag := f.plain, f.tag
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") && r.Header.Get("Range") == "" {
		data, tag = f.packed, f.tag+"-gzip"
		h.Set("Content-Encoding", "gzip")
	}
	h.Set("ETag", `"`+tag+`"`)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(data))
}
