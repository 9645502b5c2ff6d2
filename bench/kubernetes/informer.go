// Starts a pod informer with client-go's default settings: informer KUBECONFIG.
// Prints the number of pods, the milliseconds until the cache has synced, and the CPU milliseconds of that time.
package main

import (
	"fmt"
	"log"
	"os"
	"syscall"
	"time"

	informers "k8s.io/client-go/informers/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
)

func readCPUTime() time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		log.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func main() {
	config, err := clientcmd.BuildConfigFromFlags("", os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	informer := informers.NewPodInformer(kubernetes.NewForConfigOrDie(config), "", 0, nil)
	start, startCPU := time.Now(), readCPUTime()
	go informer.Run(make(chan struct{}))
	<-informer.HasSyncedChecker().Done() // WaitForCacheSync would round the time up to 100 ms.
	elapsed, used := time.Since(start), readCPUTime()-startCPU
	fmt.Println(len(informer.GetStore().ListKeys()), elapsed.Seconds()*1000, used.Seconds()*1000)
}
