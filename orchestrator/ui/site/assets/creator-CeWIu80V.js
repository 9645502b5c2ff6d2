import{D as e,E as t,F as n,L as r,P as i,g as a,h as o,l as s,m as c,s as l,w as u,z as d}from"./index-BUZ_vjfN.js";import{Text as f,i as p,n as m,r as h}from"./editor-DWMP1oR5.js";var g={Deployment:`apiVersion: apps/v1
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
`)[0].replace(/:$/,`.`));let r=n.toJS();if(r===null)return[];let{line:i}=t.linePos(n.contents.range[0]);return r.kind===`List`&&Array.isArray(r.items)?r.items.map(e=>y(e,JSON.stringify(e),i)):[y(r,e.slice(t.lineStarts[i-1],n.range[1]),i)]});if(!n.length)throw Error(`The text contains no object.`);return n}async function x({apiVersion:e,kind:n}){let[r=``,i=``]=e.split(`/`).reverse(),a=async()=>(await t()).find(e=>e.kind===n&&e.group===i),o=await a();if(!(o||=(u(),await a())))throw Error(`The server has no kind ${n} in ${e}.`);return{...o,version:encodeURIComponent(r)}}async function S(e){for(let t=0;t<_&&!(await n(e).catch(()=>null))?.status?.conditions?.some(({type:e,status:t})=>e===`Established`&&t===`True`);t+=1)await new Promise(e=>setTimeout(e,v));u()}async function C(t,r){let a=e(await x(t),t.namespace||r),o=await n(`${a}?fieldManager=podium-ui&fieldValidation=Strict`,{method:`POST`,body:t.text,type:i});return t.kind===`CustomResourceDefinition`&&await S(`${a}/${encodeURIComponent(o.metadata.name)}`),o}var w=Object.values(g)[0],T=3145728;async function E(e){if(e.size>T)throw Error(`${e.name} is larger than 3 MiB. Apply it with podium apply -f.`);let t=new Uint8Array(await e.arrayBuffer()),n=t[0]===255&&t[1]===254?`utf-16le`:t[0]===254&&t[1]===255?`utf-16be`:`utf-8`;try{return new TextDecoder(n,{fatal:!0}).decode(t)}catch{throw Error(`${e.name} is not text in UTF-8 or UTF-16.`)}}function D({namespace:e}){let t=r(e);t.current=e;let[n,i]=d([]),[u,p]=d(``),h=r(null),_=r(new Set),v=r(w),y=(e,t)=>{let n=h.current.state.doc.toString(),r=n!==v.current&&n.trim()!==``,i=r?n.length:0,a=r?`${n.endsWith(`
`)?``:`
`}---
${e}`:e;h.current.dispatch({changes:{from:i,to:n.length,insert:a},selection:{anchor:i},scrollIntoView:!0}),v.current=t&&!r?e:``},x=async e=>{p(``);let t=[...e.files??[]];e.value=``;for(let e of t)y(await E(e),!1)},S=async()=>{p(``),_.current.size||i([]);let t=h.current.state.doc.toString();for(let n of b(t)){let t=`${n.namespace||e}/${n.text.trim()}`;if(_.current.has(t))continue;let r=await C(n,e).catch(e=>{throw Error(`The ${n.kind} at line ${n.line} was not created: ${o(e)}`)});_.current.add(t),i(e=>[...e,r])}_.current.clear(),v.current=t};return a(`section`,{"aria-label":`New objects`,children:[a(`div`,{class:`row`,children:[a(s,{kind:`primary`,run:()=>S().catch(e=>p(o(e))),children:`Create`}),a(`select`,{"aria-label":`Example`,onChange:e=>y(g[e.currentTarget.value],!0),children:Object.keys(g).map(e=>a(`option`,{value:e,children:[`Example: `,e]},e))}),a(`label`,{children:[`Upload`,` `,a(`input`,{type:`file`,multiple:!0,accept:`.yaml,.yml,.json`,onChange:e=>void x(e.currentTarget).catch(e=>p(o(e)))})]})]}),a(`div`,{role:`status`,children:n.map(({apiVersion:e=``,kind:t=``,metadata:n})=>a(`p`,{children:[a(`span`,{class:`settled`,children:`Created`}),` `,l({apiVersion:e,kind:t,name:n.name},n.namespace)]},n.uid))}),a(c,{text:u}),a(f,{value:w,extensions:[m(()=>t.current)],onMake:e=>h.current=e})]})}export{D as default};