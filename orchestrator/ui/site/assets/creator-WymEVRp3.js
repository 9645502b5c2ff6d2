import{A as e,D as t,G as n,H as r,I as i,M,N,V,b,c,d,f,l,p,q as m,v,y}from"./index-BMyAEWS9.js";import{n as _,p as h,u,v as g}from"./text-ZKaehGbN.js";import{t as x}from"./completion-hE-1tl1u.js";var S=25,C=200;async function w({apiVersion:t,kind:n}){let[r=``,i=``]=t.split(`/`).reverse(),N=async()=>(await M()).find(e=>e.kind===n&&e.group===i),V=await N();if(!(V||=(e(),await N())))throw Error(`The server has no kind ${n} in ${t}.`);return{...V,version:encodeURIComponent(r)}}async function T(t){for(let e=0;e<S&&!(await r(t).catch(()=>null))?.status?.conditions?.some(({type:e,status:t})=>e===`Established`&&t===`True`);e+=1)await new Promise(e=>setTimeout(e,C));e()}async function E(e,{metadata:t}){let n=await r(N(e,t.namespace,t.name)).catch(()=>null);return n!==null&&n.metadata.uid===t.uid&&!n.metadata.deletionTimestamp}async function D(e,t,n){let i={manifest:e,namespace:e.namespace||t,state:`refused`,warnings:[]},M=!1;try{let t=await w(e);t.namespaced||(i.namespace=``);let V=n.findIndex(t=>t.item&&t.namespace===i.namespace&&t.manifest.json===e.json),[b]=V<0?[]:n.splice(V,1);if(b&&await E(t,b.item))return{...b,manifest:e};M=!0;let c=await r(`${N(t,i.namespace)}?${u}`,{method:`POST`,body:e.json,warnings:i.warnings});return e.kind===`CustomResourceDefinition`&&await T(N(t,``,c.metadata.name)),{...i,state:`created`,item:c}}catch(e){return{...i,state:M&&V(e)?`unknown`:`refused`,error:e.message}}}async function*O(e,t,n){let r=[...n],M=!0;for(let n of e){let e=M?await D(n,t,r):{manifest:n,namespace:n.namespace||t,state:`refused`,warnings:[],error:`It was not sent, because the server does not answer.`};yield e,e.state===`unknown`&&(M=await i().then(()=>!0,()=>!1))}}var k={Deployment:`apiVersion: apps/v1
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
`},A=Object.values(k)[0],j=`---
`,a=3145728;async function o(e){if(e.size>a)throw Error(`${e.name} is larger than 3 MiB. Apply it with podium apply -f.`);let t=new Uint8Array(await e.arrayBuffer()),n=t[0]===255&&t[1]===254?`utf-16le`:t[0]===254&&t[1]===255?`utf-16be`:`utf-8`;try{return new TextDecoder(n,{fatal:!0}).decode(t)}catch{throw Error(`${e.name} is not text in UTF-8 or UTF-16.`)}}var P=e=>e.replace(/\r\n?/g,`
`).replace(/(?<!\n)$/,`
`);function F(e,t){return`
${j}${P(e)}${j}`.indexOf(`
${j}${t.text}${j}`)}function I(e,t){let n=F(e,t);return n<0?e:(e.slice(0,n)+`${P(e)}${j}`.slice(n+t.text.length+4)).slice(0,-4)}function L(e,t,n){let[r,i]=[F(e,t),e.split(`
`,n-1).reduce((e,{length:t})=>e+t+1,0)];return r>=0&&r<=i&&i<r+t.text.length}function R({manifest:{apiVersion:e,kind:t,name:n,line:r},namespace:i,state:M,item:N,warnings:V,error:d}){let f=i&&` in ${i}`,p=`${t} ${n}${f} (line ${r})`;return b(`div`,{children:[N?b(`p`,{children:[b(`span`,{class:`settled`,children:`Created`}),` `,c({apiVersion:e,kind:t,name:N.metadata.name},i),f]}):b(v,{text:M===`unknown`?`${p}: the result is unknown. ${d}`:`${p} was not created: ${d}`}),l(V)]})}function z({namespace:e}){let r=n(e);r.current=e;let[i,M]=m([]),[N,V]=m(0),[c,l]=m([]),[u,S]=m(``),C=n(null),{restored:w,keep:T}=d(`new objects`),E=n(w?.context??{insertions:[{text:P(A),isReplaceable:!0}],earlier:[]}).current,D=()=>C.current.state.doc.toString(),a=e=>T(E.insertions.filter(e=>e.isReplaceable).reduce(I,e).trim()?e:null,E),z=(e,t=[])=>{let n=E.insertions.filter(n=>!t.includes(n)&&(n.isReplaceable||n.text===e.text)),r=n.reduce(I,D()),i=r.trim()?P(r)+j:``;E.insertions=[...E.insertions.filter(e=>!n.includes(e)),e],C.current.dispatch({changes:{from:0,to:C.current.state.doc.length,insert:i+e.text},selection:{anchor:i.length},scrollIntoView:!0})},B=async e=>{let[t,n,r]=[[...e.files??[]],[],[]];e.value=``;let i=async e=>{let t=await o(e),i=await h(t).catch(t=>void r.push(`${e.name}: ${y(t)}`));n.push({text:P(i??t),file:e.name,isReplaceable:!i}),z(n.at(-1),n)};for(let e of t)await i(e).catch(e=>r.push(y(e)));S(r.join(`
`)),l(E.insertions.filter(e=>!n.includes(e)&&n.some(({file:t})=>t===e.file)&&F(D(),e)>=0))},s=e=>{E.insertions=E.insertions.filter(t=>t!==e),l(c.filter(t=>t!==e)),C.current.dispatch({changes:{from:0,to:C.current.state.doc.length,insert:I(D(),e)}})},H=async()=>{S(``),M([]),l([]);let[t,n]=[D(),[]],r=await g(t);V(r.length);for await(let i of O(r,e,E.earlier)){n.push(i),M([...n]);let e=i.state===`refused`&&E.insertions.find(e=>L(t,e,i.manifest.line));e&&(e.isReplaceable=!0)}E.earlier=n.every(({item:e})=>e)?[]:n,E.earlier.length||(E.insertions=[{text:P(t),isReplaceable:!0},...E.insertions.filter(e=>F(t,e)<0)],a(D()))};return b(`section`,{"aria-label":`New objects`,children:[b(`div`,{class:`row`,children:[b(f,{kind:`primary`,run:()=>H().catch(e=>S(y(e))),children:`Create`}),b(`select`,{"aria-label":`Example`,onChange:e=>z({text:P(k[e.currentTarget.value]),isReplaceable:!0}),children:Object.keys(k).map(e=>b(`option`,{value:e,children:[`Example: `,e]},e))}),b(`label`,{children:[`Upload`,` `,b(`input`,{type:`file`,multiple:!0,accept:`.yaml,.yml,.json`,onChange:e=>void B(e.currentTarget)})]})]}),c.map(e=>b(`p`,{class:`row refusal`,children:[`The text also has the `,e.file,` that you uploaded before.`,b(p,{onClick:()=>s(e),children:[`Remove the earlier `,e.file]})]})),b(`div`,{role:`status`,children:[N>1&&i.length>0&&b(`p`,{children:i.length<N?`Creating ${t(N,`object`)}…`:`${i.filter(({item:e})=>e).length} of ${t(N,`object`)} created`}),i.map(e=>b(R,{...e}))]}),b(v,{text:u}),b(_,{value:w?.text??A,extensions:[x(()=>r.current)],onMake:e=>C.current=e,onChange:a})]})}export{z as default};