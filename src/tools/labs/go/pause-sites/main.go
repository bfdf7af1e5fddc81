// This program finds the places in a user's files at which the search may pause a goroutine, and
// prints them as JSON. It runs natively, before the build. Its arguments are "--" and the files.
//
// Go may preempt a goroutine between any two statements, so a useless site does no harm. Names are
// therefore enough to choose the sites, and this program needs no types.
package main

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
)

// Offsets count bytes.
type site struct {
	Offset int    `json:"offset"`
	Text   string `json:"text"`
	// Counts the earlier sites of the same kind in the function.
	Ordinal int `json:"ordinal"`
}

type fileSites struct {
	PackageEnd int    `json:"packageEnd"`
	Sites      []site `json:"sites"`
}

var (
	positions = token.NewFileSet()
	// These also match a user's wrappers, such as rf.lock().
	synchronizes = regexp.MustCompile(`^((?i:(try)?[rw]?lock)|Call|Wait|Gosched|(Store|CompareAndSwap)\w*)$`)
	unlocks      = regexp.MustCompile(`(?i)^[rw]?unlock$`)
)

func main() {
	files := map[string]*ast.File{}
	// The names of the functions that go statements call.
	started := map[string]bool{}
	for _, path := range os.Args[2:] {
		// The compiler reports syntax errors.
		if file, err := parser.ParseFile(positions, path, nil, 0); err == nil {
			files[path] = file
			ast.Inspect(file, func(node ast.Node) bool {
				if statement, ok := node.(*ast.GoStmt); ok {
					started[calledName(statement.Call)] = true
				}
				return true
			})
		}
	}
	result := map[string]fileSites{}
	for path, file := range files {
		var sites []site
		for _, declaration := range file.Decls {
			if function, ok := declaration.(*ast.FuncDecl); ok && function.Body != nil {
				sites = append(sites, sitesIn(function, started)...)
			}
		}
		if len(sites) > 0 {
			result[path] = fileSites{positions.Position(file.Name.End()).Offset, sites}
		}
	}
	json.NewEncoder(os.Stdout).Encode(result)
}

func sitesIn(function *ast.FuncDecl, started map[string]bool) (sites []site) {
	counts := map[string]int{}
	add := func(at token.Pos, when string) {
		place := positions.Position(at)
		file := filepath.Base(place.Filename)
		text := fmt.Sprintf("%s at %s:%d in %s", when, file, place.Line, function.Name)
		sites = append(sites, site{place.Offset, text, counts[when]})
		counts[when]++
	}
	if started[function.Name.Name] {
		add(function.Body.Lbrace+1, "on entry")
	}
	ast.Inspect(function, func(node ast.Node) bool {
		var statements []ast.Stmt
		switch node := node.(type) {
		case *ast.GoStmt:
			if literal, ok := node.Call.Fun.(*ast.FuncLit); ok {
				add(literal.Body.Lbrace+1, "on entry")
			}
		case *ast.ForStmt:
			// The simulator can interrupt a spin lock only at a site inside its loop.
			if node.Cond != nil && operationIn(node.Cond) != "" {
				add(node.Body.Lbrace+1, "in a loop")
			}
		case *ast.BlockStmt:
			statements = node.List
		case *ast.CaseClause:
			statements = node.Body
		case *ast.CommClause:
			statements = node.Body
		}
		for _, statement := range statements {
			if call, ok := statement.(*ast.ExprStmt); ok && unlocks.MatchString(calledName(call.X)) {
				add(statement.End(), "after "+calledName(call.X))
			} else if operation := operationIn(statement); operation != "" {
				add(statement.Pos(), "before "+operation)
			}
		}
		return true
	})
	return sites
}

// operationIn names the statement's own synchronization, if any. Nested blocks get their own sites.
func operationIn(statement ast.Node) (operation string) {
	ast.Inspect(statement, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.BlockStmt, *ast.CaseClause, *ast.CommClause, *ast.GoStmt, *ast.DeferStmt:
			return false
		case *ast.SelectStmt:
			operation = "select"
		case *ast.SendStmt:
			operation = "a send"
		case *ast.UnaryExpr:
			if node.Op == token.ARROW {
				operation = "a receive"
			}
		case *ast.CallExpr:
			if synchronizes.MatchString(calledName(node)) {
				operation = calledName(node)
			}
		}
		return operation == ""
	})
	return operation
}

func calledName(expression ast.Expr) string {
	if call, ok := expression.(*ast.CallExpr); ok {
		switch function := call.Fun.(type) {
		case *ast.Ident:
			return function.Name
		case *ast.SelectorExpr:
			return function.Sel.Name
		}
	}
	return ""
}
