import{D as e,E as t,I as n,L as r,N as i,O as a,_ as o,d as s,g as c,j as l,s as u,v as d}from"./index-C4YFkTcb.js";import{Text as f,i as p,n as m,r as h}from"./editor-B2Xtnk_s.js";var g={Deployment:`apiVersion: apps/v1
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
`},_=25,v=200;function y(e,t,n){for(let t of[`apiVersion`,`kind`])if(typeof e?.[t]!=`string`)throw Error(`The object at line ${n} has no ${t}.`);return{apiVersion:e.apiVersion,kind:e.kind,namespace:e.metadata?.namespace,text:t,line:n}}function b(e){let t=new p,n=[...h(e,{lineCounter:t,merge:!0})].flatMap(n=>{if(n.errors[0])throw Error(n.errors[0].message.split(`
`)[0].replace(/:$/,`.`));let r=n.toJS();if(r===null)return[];let{line:i}=t.linePos(n.contents.range[0]);return r.kind===`List`&&Array.isArray(r.items)?r.items.map(e=>y(e,JSON.stringify(e),i)):[y(r,e.slice(t.lineStarts[i-1],n.range[1]),i)]});if(!n.length)throw Error(`The text contains no object.`);return n}async function x({apiVersion:n,kind:r}){let[i=``,a=``]=n.split(`/`).reverse(),o=async()=>(await e()).find(e=>e.kind===r&&e.group===a),s=await o();if(!(s||=(t(),await o())))throw Error(`The server has no kind ${r} in ${n}.`);return{...s,version:encodeURIComponent(i)}}async function S(e){for(let t=0;t<_&&!(await r(e).catch(()=>null))?.status?.conditions?.some(({type:e,status:t})=>e===`Established`&&t===`True`);t+=1)await new Promise(e=>setTimeout(e,v));t()}async function C(e,t){let i=a(await x(e),e.namespace||t),o=await r(`${i}?fieldManager=podium-ui&fieldValidation=Strict`,{method:`POST`,body:e.text,type:n});return e.kind===`CustomResourceDefinition`&&await S(`${i}/${encodeURIComponent(o.metadata.name)}`),o}var w=Object.values(g)[0],T=3145728;async function E(e){if(e.size>T)throw Error(`${e.name} is larger than 3 MiB. Apply it with podium apply -f.`);let t=new Uint8Array(await e.arrayBuffer()),n=t[0]===255&&t[1]===254?`utf-16le`:t[0]===254&&t[1]===255?`utf-16be`:`utf-8`;try{return new TextDecoder(n,{fatal:!0}).decode(t)}catch{throw Error(`${e.name} is not text in UTF-8 or UTF-16.`)}}function D({namespace:e}){let[t,n]=i([]),[r,a]=i(``),p=l(null),h=l(new Set),_=l(w),v=(e,t)=>{let n=p.current.state.doc.toString(),r=n!==_.current&&n.trim()!==``,i=r?n.length:0,a=r?`${n.endsWith(`
`)?``:`
`}---
${e}`:e;p.current.dispatch({changes:{from:i,to:n.length,insert:a},selection:{anchor:i},scrollIntoView:!0}),_.current=t&&!r?e:``},y=async e=>{a(``);let t=[...e.files??[]];e.value=``;for(let e of t)v(await E(e),!1)},x=async()=>{a(``),h.current.size||n([]);let t=p.current.state.doc.toString();for(let r of b(t)){let t=`${r.namespace||e}/${r.text.trim()}`;if(h.current.has(t))continue;let i=await C(r,e).catch(e=>{throw Error(`The ${r.kind} at line ${r.line} was not created: ${o(e)}`)});h.current.add(t),n(e=>[...e,i])}h.current.clear(),_.current=t};return d(`section`,{"aria-label":`New objects`,children:[d(`div`,{class:`row`,children:[d(s,{kind:`primary`,run:()=>x().catch(e=>a(o(e))),children:`Create`}),d(`select`,{"aria-label":`Example`,onChange:e=>v(g[e.currentTarget.value],!0),children:Object.keys(g).map(e=>d(`option`,{value:e,children:[`Example: `,e]},e))}),d(`label`,{children:[`Upload`,` `,d(`input`,{type:`file`,multiple:!0,accept:`.yaml,.yml,.json`,onChange:e=>void y(e.currentTarget).catch(e=>a(o(e)))})]})]}),d(`div`,{role:`status`,children:t.map(({apiVersion:e=``,kind:t=``,metadata:n})=>d(`p`,{children:[d(`span`,{class:`settled`,children:`Created`}),` `,u({apiVersion:e,kind:t,name:n.name},n.namespace)]},n.uid))}),d(c,{text:r}),d(f,{value:w,extensions:[m()],onMake:e=>p.current=e})]})}export{D as default};