package recipepb

import (
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// Files finds the definitions of this package, and those in the global registry of protocol buffers. It keeps this
// package out of the global registry, which panics at a second message with the same name. So a program can contain
// both okapi and etcd's server.
type Files struct{}

// RegisterFile does nothing. The generated code calls it.
func (Files) RegisterFile(protoreflect.FileDescriptor) error { return nil }

// FindFileByPath returns a file.
func (Files) FindFileByPath(path string) (protoreflect.FileDescriptor, error) {
	if found, err := protoregistry.GlobalFiles.FindFileByPath(path); err == nil {
		return found, nil
	}
	return ownFiles().FindFileByPath(path)
}

// FindDescriptorByName returns a message, a service, or a part of one.
func (Files) FindDescriptorByName(name protoreflect.FullName) (protoreflect.Descriptor, error) {
	if found, err := protoregistry.GlobalFiles.FindDescriptorByName(name); err == nil {
		return found, nil
	}
	return ownFiles().FindDescriptorByName(name)
}

func ownFiles() *protoregistry.Files {
	var files protoregistry.Files
	for _, file := range []protoreflect.FileDescriptor{File_lock_proto, File_election_proto} {
		if file != nil { // It is nil while the generated code builds it.
			_ = files.RegisterFile(file) // The two have different names.
		}
	}
	return &files
}

// unregisteredTypes keeps the Go types of this package out of the global registry.
type unregisteredTypes struct{}

// RegisterMessage does nothing.
func (unregisteredTypes) RegisterMessage(protoreflect.MessageType) error { return nil }

// RegisterEnum does nothing.
func (unregisteredTypes) RegisterEnum(protoreflect.EnumType) error { return nil }

// RegisterExtension does nothing.
func (unregisteredTypes) RegisterExtension(protoreflect.ExtensionType) error { return nil }
