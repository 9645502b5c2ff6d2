import{E as e,L as t,M as n,O as r,P as i,R as a,_ as o,d as s,g as c,k as l,s as u,v as d}from"./index-qIv8s912.js";import{Text as f,i as p,n as m,r as h}from"./editor-Cru9o2Ku.js";var g={Deployment:`apiVersion: apps/v1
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
`)[0].replace(/:$/,`.`));let r=n.toJS();if(r===null)return[];let{line:i}=t.linePos(n.contents.range[0]);return r.kind===`List`&&Array.isArray(r.items)?r.items.map(e=>y(e,JSON.stringify(e),i)):[y(r,e.slice(t.lineStarts[i-1],n.range[1]),i)]});if(!n.length)throw Error(`The text contains no object.`);return n}async function x({apiVersion:t,kind:n}){let[i=``,a=``]=t.split(`/`).reverse(),o=async()=>(await r()).find(e=>e.kind===n&&e.group===a),s=await o();if(!(s||=(e(),await o())))throw Error(`The server has no kind ${n} in ${t}.`);return{...s,version:encodeURIComponent(i)}}async function S(t){for(let e=0;e<_&&!(await a(t).catch(()=>null))?.status?.conditions?.some(({type:e,status:t})=>e===`Established`&&t===`True`);e+=1)await new Promise(e=>setTimeout(e,v));e()}async function C(e,n){let r=l(await x(e),e.namespace||n),i=await a(`${r}?fieldManager=podium-ui&fieldValidation=Strict`,{method:`POST`,body:e.text,type:t});return e.kind===`CustomResourceDefinition`&&await S(`${r}/${encodeURIComponent(i.metadata.name)}`),i}var w=Object.values(g)[0],T=3145728;async function E(e){if(e.size>T)throw Error(`${e.name} is larger than 3 MiB. Apply it with podium apply -f.`);let t=new Uint8Array(await e.arrayBuffer()),n=t[0]===255&&t[1]===254?`utf-16le`:t[0]===254&&t[1]===255?`utf-16be`:`utf-8`;try{return new TextDecoder(n,{fatal:!0}).decode(t)}catch{throw Error(`${e.name} is not text in UTF-8 or UTF-16.`)}}function D({namespace:e}){let t=n(e);t.current=e;let[r,a]=i([]),[l,p]=i(``),h=n(null),_=n(new Set),v=n(w),y=(e,t)=>{let n=h.current.state.doc.toString(),r=n!==v.current&&n.trim()!==``,i=r?n.length:0,a=r?`${n.endsWith(`
`)?``:`
`}---
${e}`:e;h.current.dispatch({changes:{from:i,to:n.length,insert:a},selection:{anchor:i},scrollIntoView:!0}),v.current=t&&!r?e:``},x=async e=>{p(``);let t=[...e.files??[]];e.value=``;for(let e of t)y(await E(e),!1)},S=async()=>{p(``),_.current.size||a([]);let t=h.current.state.doc.toString();for(let n of b(t)){let t=`${n.namespace||e}/${n.text.trim()}`;if(_.current.has(t))continue;let r=await C(n,e).catch(e=>{throw Error(`The ${n.kind} at line ${n.line} was not created: ${o(e)}`)});_.current.add(t),a(e=>[...e,r])}_.current.clear(),v.current=t};return d(`section`,{"aria-label":`New objects`,children:[d(`div`,{class:`row`,children:[d(s,{kind:`primary`,run:()=>S().catch(e=>p(o(e))),children:`Create`}),d(`select`,{"aria-label":`Example`,onChange:e=>y(g[e.currentTarget.value],!0),children:Object.keys(g).map(e=>d(`option`,{value:e,children:[`Example: `,e]},e))}),d(`label`,{children:[`Upload`,` `,d(`input`,{type:`file`,multiple:!0,accept:`.yaml,.yml,.json`,onChange:e=>void x(e.currentTarget).catch(e=>p(o(e)))})]})]}),d(`div`,{role:`status`,children:r.map(({apiVersion:e=``,kind:t=``,metadata:n})=>d(`p`,{children:[d(`span`,{class:`settled`,children:`Created`}),` `,u({apiVersion:e,kind:t,name:n.name},n.namespace)]},n.uid))}),d(c,{text:l}),d(f,{value:w,extensions:[m(()=>t.current)],onMake:e=>h.current=e})]})}export{D as default};