// Prints the fields of Kubernetes' messages in protobuf, for the lab's API server: lab/api-server/protobuf-messages.txt.
package main

import (
	"fmt"
	"reflect"
	"sort"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"
)

// Types that JSON writes as one value.
var scalars = map[string]string{
	"v1.Time": "time", "v1.MicroTime": "microTime", "intstr.IntOrString": "intOrString", "resource.Quantity": "quantity",
	"v1.Duration": "duration", "runtime.RawExtension": "raw", "v1.FieldsV1": "raw",
}

var messages = map[string]string{}

func name(t reflect.Type) string {
	parts := strings.Split(t.PkgPath(), "/")
	return strings.Join(parts[len(parts)-2:], "/") + "." + t.Name()
}

func typeOf(t reflect.Type) string {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if scalar, ok := scalars[t.String()]; ok {
		return scalar
	}
	switch t.Kind() {
	case reflect.Struct:
		describe(t)
		return name(t)
	case reflect.Map:
		return "map:" + typeOf(t.Elem())
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return "bytes"
		}
		return typeOf(t.Elem()) + "*"
	case reflect.String:
		return "text"
	case reflect.Bool:
		return "bool"
	case reflect.Float64:
		return "double"
	}
	return "number"
}

func describe(t reflect.Type) {
	if _, known := messages[name(t)]; known {
		return
	}
	messages[name(t)] = ""
	fields := []string{}
	for i := range t.NumField() {
		field := t.Field(i)
		tag := strings.Split(field.Tag.Get("protobuf"), ",")
		if len(tag) < 2 {
			continue
		}
		json, rest, _ := strings.Cut(field.Tag.Get("json"), ",")
		if json == "" && field.Anonymous {
			json = "."
		}
		// JSON leaves it out when it is empty; protobuf writes it all the same.
		if value := field.Type.Kind(); strings.Contains(rest, "omitempty") && value != reflect.Pointer && value != reflect.Struct {
			json += "?"
		}
		fields = append(fields, fmt.Sprintf("%s %s %s", tag[1], json, typeOf(field.Type)))
	}
	messages[name(t)] = strings.Join(fields, ", ")
}

func main() {
	kinds := []string{}
	for kind, t := range scheme.Scheme.AllKnownTypes() {
		stable := kind.Version == "v1" || kind.Group == "autoscaling" && kind.Version == "v2"
		_, isObject := reflect.New(t).Interface().(metav1.Object)
		// These kinds are not created from a command line.
		rare := kind.Group == "resource.k8s.io" || kind.Group == "flowcontrol.apiserver.k8s.io" || kind.Group == "admissionregistration.k8s.io"
		if !stable || rare || !isObject || kind.Version == runtime.APIVersionInternal {
			continue
		}
		kinds = append(kinds, fmt.Sprintf("%s %s", kind.GroupVersion(), typeOf(t)))
	}
	typeOf(reflect.TypeOf(metav1.DeleteOptions{}))
	sort.Strings(kinds)
	lines := []string{}
	for name, fields := range messages {
		lines = append(lines, name+": "+fields)
	}
	sort.Strings(lines)
	fmt.Println(strings.Join(kinds, "\n") + "\n\n" + strings.Join(lines, "\n"))
}
