import{_ as e,a as t,b as n,f as r,g as i,m as a,n as o,o as s,p as c,s as l,t as u,x as d}from"./index-9rciyv9o.js";import{Text as f,n as p,r as m}from"./editor-CyO7W5O6.js";var h={Deployment:`apiVersion: apps/v1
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
`)[0].replace(/:$/,`.`));let r=n.toJS();if(r===null)return[];let{line:i}=t.linePos(n.contents.range[0]);return r.kind===`List`&&Array.isArray(r.items)?r.items.map(e=>v(e,JSON.stringify(e),i)):[v(r,e.slice(t.lineStarts[i-1],n.range[1]),i)]});if(!n.length)throw Error(`The text contains no object.`);return n}async function b({apiVersion:e,kind:t}){let[n=``,i=``]=e.split(`/`).reverse(),a=async()=>(await c()).find(e=>e.kind===t&&e.group===i),o=await a();if(!(o||=(r(),await a())))throw Error(`The server has no kind ${t} in ${e}.`);return{...o,version:encodeURIComponent(n)}}async function x(e){for(let t=0;t<g&&!(await d(e).catch(()=>null))?.status?.conditions?.some(({type:e,status:t})=>e===`Established`&&t===`True`);t+=1)await new Promise(e=>setTimeout(e,_));r()}async function S(e,t){let r=a(await b(e),e.namespace||t),i=await d(`${r}?fieldManager=podium-ui&fieldValidation=Strict`,{method:`POST`,body:e.text,type:n});return e.kind===`CustomResourceDefinition`&&await x(`${r}/${encodeURIComponent(i.metadata.name)}`),i}var C=Object.values(h)[0],w=3145728;async function T(e){if(e.size>w)throw Error(`${e.name} is larger than 3 MiB. Apply it with podium apply -f.`);let t=new Uint8Array(await e.arrayBuffer()),n=t[0]===255&&t[1]===254?`utf-16le`:t[0]===254&&t[1]===255?`utf-16be`:`utf-8`;try{return new TextDecoder(n,{fatal:!0}).decode(t)}catch{throw Error(`${e.name} is not text in UTF-8 or UTF-16.`)}}function E({namespace:n}){let[r,a]=e([]),[c,d]=e(``),p=i(null),m=i(new Set),g=i(C),_=(e,t)=>{let n=p.current.state.doc.toString(),r=n!==g.current&&n.trim()!==``,i=r?n.length:0,a=r?`${n.endsWith(`
`)?``:`
`}---
${e}`:e;p.current.dispatch({changes:{from:i,to:n.length,insert:a},selection:{anchor:i},scrollIntoView:!0}),g.current=t&&!r?e:``},v=async e=>{d(``);let t=[...e.files??[]];e.value=``;for(let e of t)_(await T(e),!1)},b=async()=>{d(``),m.current.size||a([]);let e=p.current.state.doc.toString();for(let t of y(e)){let e=`${t.namespace||n}/${t.text.trim()}`;if(m.current.has(e))continue;let r=await S(t,n).catch(e=>{throw Error(`The ${t.kind} at line ${t.line} was not created: ${s(e)}`)});m.current.add(e),a(e=>[...e,r])}m.current.clear(),g.current=e};return l(`section`,{"aria-label":`New objects`,children:[l(`div`,{class:`row`,children:[l(o,{kind:`primary`,run:()=>b().catch(e=>d(s(e))),children:`Create`}),l(`select`,{"aria-label":`Example`,onChange:e=>_(h[e.currentTarget.value],!0),children:Object.keys(h).map(e=>l(`option`,{value:e,children:[`Example: `,e]},e))}),l(`label`,{children:[`Upload`,` `,l(`input`,{type:`file`,multiple:!0,accept:`.yaml,.yml,.json`,onChange:e=>void v(e.currentTarget).catch(e=>d(s(e)))})]})]}),l(`div`,{role:`status`,children:r.map(({apiVersion:e=``,kind:t=``,metadata:n})=>l(`p`,{children:[l(`span`,{class:`settled`,children:`Created`}),` `,u({apiVersion:e,kind:t,name:n.name},n.namespace)]},n.uid))}),l(t,{text:c}),l(f,{value:C,extensions:[],onMake:e=>p.current=e})]})}export{E as default};