import{_ as e,a as t,b as n,f as r,g as i,m as a,n as o,o as s,p as c,s as l,t as u,x as d}from"./index-DNzsdWct.js";import{Text as f,n as p,r as m}from"./editor-CpYry1UW.js";var h={Deployment:`apiVersion: apps/v1
kind: Deployment
metadata:
  name: hello
spec:
  replicas: 2
  selector:
    matchLabels:
      app: hello
  template:
    metadata:
      labels:
        app: hello
    spec:
      containers:
        - name: web
          image: podium/web
          ports:
            - containerPort: 8080
`,Service:`apiVersion: v1
kind: Service
metadata:
  name: hello
spec:
  selector:
    app: hello
  ports:
    - port: 80
      targetPort: 8080
`,Ingress:`apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: hello
spec:
  rules:
    - host: hello.localhost
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: hello
                port:
                  number: 80
`,CronJob:`apiVersion: batch/v1
kind: CronJob
metadata:
  name: hello
spec:
  schedule: "*/5 * * * *"
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
            - name: main
              image: podium/sh
              command: [sh, -c, date]
`,ConfigMap:`apiVersion: v1
kind: ConfigMap
metadata:
  name: hello
data:
  greeting: Hello
`},g=25,_=200;function v(e,t,n){for(let t of[`apiVersion`,`kind`])if(typeof e?.[t]!=`string`)throw Error(`The object at line ${n} has no ${t}.`);return{apiVersion:e.apiVersion,kind:e.kind,namespace:e.metadata?.namespace,text:t,line:n}}function y(e){let t=new m,n=[...p(e,{lineCounter:t,merge:!0})].flatMap(n=>{if(n.errors[0])throw Error(n.errors[0].message.split(`
`)[0].replace(/:$/,`.`));let r=n.toJS();if(r===null)return[];let{line:i}=t.linePos(n.contents.range[0]);return r.kind===`List`&&Array.isArray(r.items)?r.items.map(e=>v(e,JSON.stringify(e),i)):[v(r,e.slice(t.lineStarts[i-1],n.range[1]),i)]});if(!n.length)throw Error(`The text contains no object.`);return n}async function b({apiVersion:e,kind:t}){let[n=``,i=``]=e.split(`/`).reverse(),a=async()=>(await c()).find(e=>e.kind===t&&e.group===i),o=await a();if(!(o||=(r(),await a())))throw Error(`The server has no kind ${t} in ${e}.`);return{...o,version:encodeURIComponent(n)}}async function x(e){for(let t=0;t<g&&!(await d(e).catch(()=>null))?.status?.conditions?.some(({type:e,status:t})=>e===`Established`&&t===`True`);t+=1)await new Promise(e=>setTimeout(e,_));r()}async function S(e,t){let r=a(await b(e),e.namespace||t),i=await d(`${r}?fieldManager=podium-ui&fieldValidation=Strict`,{method:`POST`,body:e.text,type:n});return e.kind===`CustomResourceDefinition`&&await x(`${r}/${encodeURIComponent(i.metadata.name)}`),i}function C({namespace:n}){let[r,a]=e(`Deployment`),[c,d]=e([]),[p,m]=e(``),g=i(null),_=i(new Set),v=async()=>{m(``),_.current.size||d([]);for(let e of y(g.current.state.doc.toString())){let t=`${e.namespace||n}/${e.text.trim()}`;if(_.current.has(t))continue;let r=await S(e,n).catch(t=>{throw Error(`The ${e.kind} at line ${e.line} was not created: ${s(t)}`)});_.current.add(t),d(e=>[...e,r])}_.current.clear()};return l(`section`,{"aria-label":`New objects`,children:[l(`div`,{class:`row`,children:[l(o,{kind:`primary`,run:()=>v().catch(e=>m(s(e))),children:`Create`}),l(`select`,{"aria-label":`Example`,value:r,onChange:e=>a(e.currentTarget.value),children:Object.keys(h).map(e=>l(`option`,{value:e,children:[`Example: `,e]},e))})]}),l(`div`,{role:`status`,children:c.map(({apiVersion:e=``,kind:t=``,metadata:n})=>l(`p`,{children:[l(`span`,{class:`settled`,children:`Created`}),` `,u({apiVersion:e,kind:t,name:n.name},n.namespace)]},n.uid))}),l(t,{text:p}),l(f,{value:h[r],extensions:[],onMake:e=>g.current=e})]})}export{C as default};