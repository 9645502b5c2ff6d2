import{B as e,H as t,_ as n,c as r,d as i,s as a,u as o,v as s,y as c}from"./index-D5lxkjjA.js";import{f as l,g as u,n as d,u as f}from"./text-wCqfmu_x.js";import{t as p}from"./completion-CFvzEz3s.js";var m={Deployment:`apiVersion: apps/v1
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
`},h=Object.values(m)[0],g=`---
`,_=3145728;async function v(e){if(e.size>_)throw Error(`${e.name} is larger than 3 MiB. Apply it with podium apply -f.`);let t=new Uint8Array(await e.arrayBuffer()),n=t[0]===255&&t[1]===254?`utf-16le`:t[0]===254&&t[1]===255?`utf-16be`:`utf-8`;try{return new TextDecoder(n,{fatal:!0}).decode(t)}catch{throw Error(`${e.name} is not text in UTF-8 or UTF-16.`)}}var y=e=>e.replace(/\r\n?/g,`
`).replace(/(?<!\n)$/,`
`);function b(e,t){return`
${g}${y(e)}${g}`.indexOf(`
${g}${t.text}${g}`)}function x(e,t){let n=b(e,t);return n<0?e:(e.slice(0,n)+`${y(e)}${g}`.slice(n+t.text.length+4)).slice(0,-4)}function S({namespace:_}){let S=e(_);S.current=_;let[C,w]=t([]),[T,E]=t(``),D=e(null),{restored:O,keep:k}=o(`new objects`),A=e(O?.context??{insertions:[{text:y(h),isReplaceable:!0}],completed:new Set}).current,j=()=>D.current.state.doc.toString(),M=e=>k(A.insertions.filter(e=>e.isReplaceable).reduce(x,e).trim()?e:null,A),N=(e,t=[])=>{let n=A.insertions.filter(n=>!t.includes(n)&&(n.isReplaceable||n.file&&n.file===e.file)),r=n.reduce(x,j()),i=r.trim()?y(r)+g:``;A.insertions=[...A.insertions.filter(e=>!n.includes(e)),e],D.current.dispatch({changes:{from:0,to:D.current.state.doc.length,insert:i+e.text},selection:{anchor:i.length},scrollIntoView:!0})},P=async e=>{let[t,n,r]=[[...e.files??[]],[],[]];e.value=``;let i=async e=>{let t=await v(e),i=await l(t).catch(t=>void r.push(`${e.name}: ${s(t)}`));n.push({text:y(i??t),file:e.name,isReplaceable:!i}),N(n.at(-1),n)};for(let e of t)await i(e).catch(e=>r.push(s(e)));E(r.join(`
`))},F=async()=>{E(``),A.completed.size||w([]);let[e,t]=[j(),new Set(A.completed)];for(let n of await u(e)){let r=`${n.namespace||_}/${n.json}`;if(t.has(r))continue;let i=await f(n,_).catch(t=>{let r=e.split(`
`,n.line-1).reduce((e,t)=>e+t.length+1,0);for(let t of A.insertions){let n=b(e,t);t.isReplaceable||=n>=0&&n<=r&&r<n+t.text.length}throw Error(`The ${n.kind} at line ${n.line} was not created: ${s(t)}`)});A.completed.add(r),w(e=>[...e,i])}A.completed.clear(),A.insertions=[{text:y(e),isReplaceable:!0},...A.insertions.filter(t=>b(e,t)<0)],M(j())};return c(`section`,{"aria-label":`New objects`,children:[c(`div`,{class:`row`,children:[c(i,{kind:`primary`,run:()=>F().catch(e=>E(s(e))),children:`Create`}),c(`select`,{"aria-label":`Example`,onChange:e=>N({text:y(m[e.currentTarget.value]),isReplaceable:!0}),children:Object.keys(m).map(e=>c(`option`,{value:e,children:[`Example: `,e]},e))}),c(`label`,{children:[`Upload`,` `,c(`input`,{type:`file`,multiple:!0,accept:`.yaml,.yml,.json`,onChange:e=>void P(e.currentTarget)})]})]}),c(`div`,{role:`status`,children:C.map(({item:{apiVersion:e=``,kind:t=``,metadata:n},warnings:i})=>c(`div`,{children:[c(`p`,{children:[c(`span`,{class:`settled`,children:`Created`}),` `,a({apiVersion:e,kind:t,name:n.name},n.namespace)]}),r(i)]},n.uid))}),c(n,{text:T}),c(d,{value:O?.text??h,extensions:[p(()=>S.current)],onMake:e=>D.current=e,onChange:M})]})}export{S as default};