// An operator with controller-runtime. It is built with the module of tests/clients/go.
package main

import (
	"context"
	"log"

	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

const ready = `{"status": {"conditions": [{"type": "Ready", "status": "True"}]}}`

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func newGreeting(name types.NamespacedName) *unstructured.Unstructured {
	greeting := &unstructured.Unstructured{}
	greeting.SetAPIVersion("example.com/v1")
	greeting.SetKind("Greeting")
	greeting.SetNamespace(name.Namespace)
	greeting.SetName(name.Name)
	return greeting
}

func main() {
	manager, err := ctrl.NewManager(ctrl.GetConfigOrDie(), ctrl.Options{Metrics: server.Options{BindAddress: "0"}})
	must(err)
	api := manager.GetClient()
	greet := func(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
		configMap := &core.ConfigMap{ObjectMeta: meta.ObjectMeta{Namespace: request.Namespace, Name: request.Name}}
		must(api.Create(ctx, configMap))
		must(api.Update(ctx, configMap))
		configMap.ResourceVersion = "1"
		if err := api.Update(ctx, configMap); !errors.IsConflict(err) {
			log.Fatal("expected a conflict, found ", err)
		}
		patch := client.RawPatch(types.MergePatchType, []byte(ready))
		return ctrl.Result{}, api.Status().Patch(ctx, newGreeting(request.NamespacedName), patch)
	}
	builder := ctrl.NewControllerManagedBy(manager).For(newGreeting(types.NamespacedName{}))
	must(builder.WithEventFilter(predicate.GenerationChangedPredicate{}).Complete(reconcile.Func(greet)))
	must(manager.Start(ctrl.SetupSignalHandler()))
}
