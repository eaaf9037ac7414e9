using System.Collections.Immutable;
using System.Reflection;
using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;

namespace RaftKv.Tidy;

/// <summary>A complete program that a document shows, compiled against the assemblies as they are built now, also with PublishTrimmed.</summary>
internal sealed partial class DocumentedProgram
{
    private const string ImplicitUsings =
        "global using System; global using System.Collections.Generic; global using System.Linq; "
        + "global using System.Threading; global using System.Threading.Tasks;";

    public static readonly PortableExecutableReference[] Platform =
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

    private readonly Compilation _compilation;
    private readonly ImmutableArray<Diagnostic> _generatorDiagnostics;

    public DocumentedProgram(string source)
    {
        CSharpCompilation compilation = CSharpCompilation.Create(
            "Snippet",
            [CSharpSyntaxTree.ParseText(source, Syntax, "Program.cs"), CSharpSyntaxTree.ParseText(ImplicitUsings, Syntax)],
            Platform,
            new CSharpCompilationOptions(OutputKind.ConsoleApplication, nullableContextOptions: NullableContextOptions.Enable));
        IIncrementalGenerator[] generators = [.. Generators.Select(Activator.CreateInstance).Cast<IIncrementalGenerator>()];
        CSharpGeneratorDriver.Create(generators).WithUpdatedParseOptions(Syntax)
            .RunGeneratorsAndUpdateCompilation(compilation, out _compilation, out _generatorDiagnostics);
    }

    /// <summary>The source of each complete program in a document. Fragments are marked <c>cs</c>, and are left out.</summary>
    public static IEnumerable<string> FindAll(string document) => Snippet().Matches(document).Select(snippet => snippet.Groups[1].Value);

    /// <summary>Writes the assembly, and returns the errors.</summary>
    public IEnumerable<string> Compile(Stream assembly) =>
        _compilation.Emit(assembly).Diagnostics.Where(found => found.Severity == DiagnosticSeverity.Error)
            .Concat(_generatorDiagnostics.Where(found => found.Severity >= DiagnosticSeverity.Warning)).Select(found => found.ToString());

    private static Type Load(string assembly, string generator) =>
        Assembly.LoadFrom(Path.Combine(AppContext.BaseDirectory, $"{assembly}.dll")).GetType($"{assembly}.{generator}", throwOnError: true)!;

    [GeneratedRegex("```csharp\n(.*?)```", RegexOptions.Singleline)]
    private static partial Regex Snippet();
}
