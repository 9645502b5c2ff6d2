// Sends requests for different ConfigMaps with client-go: requests KUBECONFIG GET|POST COUNT BURST.
// Each burst waits for the previous one. The GETs read what the POSTs have created. Prints the seconds.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/clientcmd"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	config := must(clientcmd.BuildConfigFromFlags("", os.Args[1]))
	config.QPS = -1
	maps, ctx := client.NewForConfigOrDie(config).ConfigMaps("default"), context.Background()
	count, burst := must(strconv.Atoi(os.Args[3])), must(strconv.Atoi(os.Args[4]))
	data := map[string]string{"k": strings.Repeat("x", 256)}
	must(maps.List(ctx, meta.ListOptions{Limit: 1})) // Opens a connection, as an operator's discovery does.
	start := time.Now()
	for first := 0; first < count; first += burst {
		var group sync.WaitGroup
		for number := first; number < min(first+burst, count); number++ {
			name := fmt.Sprintf("go-%d-%d", burst, number)
			group.Go(func() {
				if os.Args[2] == "GET" {
					must(maps.Get(ctx, name, meta.GetOptions{}))
				} else {
					object := core.ConfigMap{ObjectMeta: meta.ObjectMeta{Name: name}, Data: data}
					must(maps.Create(ctx, &object, meta.CreateOptions{}))
				}
			})
		}
		group.Wait()
	}
	fmt.Println(time.Since(start).Seconds())
}
