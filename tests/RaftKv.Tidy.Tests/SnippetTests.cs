using System.Collections.Immutable;
using System.Reflection;
using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;

namespace RaftKv.Tidy;

/// <summary>The C# that documents show compiles against the assemblies as they are built now, also with PublishTrimmed.</summary>
public sealed partial class SnippetTests
{
    private const string ImplicitUsings =
        "global using System; global using System.Collections.Generic; global using System.Linq; "
        + "global using System.Threading; global using System.Threading.Tasks;";

    internal static readonly PortableExecutableReference[] Platform =
    [
        .. ((string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!).Split(Path.PathSeparator)
            .Select(path => MetadataReference.CreateFromFile(path)),
    ];

    // PublishTrimmed adds the last two. A generator cannot see another's output, so an endpoint's type must not depend on a JSON context.
    private static readonly Type[] Generators =
    [
        Load("System.Text.Json.SourceGeneration", "JsonSourceGenerator"),
        Load("Microsoft.AspNetCore.Http.RequestDelegateGenerator", "RequestDelegateGenerator"),
        Load("Microsoft.Extensions.Configuration.Binder.SourceGeneration", "ConfigurationBindingGenerator"),
    ];

    private static readonly CSharpParseOptions Syntax = CSharpParseOptions.Default.WithFeatures([new("InterceptorsNamespaces", "Microsoft")]);

    [Long]
    [Fact]
    public void Every_program_that_a_document_shows_compiles()
    {
        List<string> wrong = [];
        int programs = 0;
        foreach (string document in Repository.Files("", ".md"))
        {
            foreach (Match snippet in Snippet().Matches(Repository.Read(document)))
            {
                programs++;
                wrong.AddRange(Errors(snippet.Groups[1].Value).Select(error => $"{document}: {error}"));
            }
        }

        Assert.True(programs > 0, "No document shows a program.");
        Offenders.None(wrong);
    }

    private static IEnumerable<string> Errors(string program)
    {
        CSharpCompilation compilation = CSharpCompilation.Create(
            "Snippet",
            [CSharpSyntaxTree.ParseText(program, Syntax, "Program.cs"), CSharpSyntaxTree.ParseText(ImplicitUsings, Syntax)],
            Platform,
            new CSharpCompilationOptions(OutputKind.ConsoleApplication, nullableContextOptions: NullableContextOptions.Enable));
        IIncrementalGenerator[] generators = [.. Generators.Select(Activator.CreateInstance).Cast<IIncrementalGenerator>()];
        CSharpGeneratorDriver.Create(generators).WithUpdatedParseOptions(Syntax)
            .RunGeneratorsAndUpdateCompilation(compilation, out Compilation generated, out ImmutableArray<Diagnostic> skipped);
        return generated.GetDiagnostics().Where(found => found.Severity == DiagnosticSeverity.Error)
            .Concat(skipped.Where(found => found.Severity >= DiagnosticSeverity.Warning)).Select(found => found.ToString());
    }

    private static Type Load(string assembly, string generator) =>
        Assembly.LoadFrom(Path.Combine(AppContext.BaseDirectory, $"{assembly}.dll")).GetType($"{assembly}.{generator}", throwOnError: true)!;

    [GeneratedRegex("```csharp\n(.*?)```", RegexOptions.Singleline)]
    private static partial Regex Snippet();
}
