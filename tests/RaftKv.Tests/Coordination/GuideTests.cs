using System.Reflection;
using System.Runtime.Loader;
using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using RaftKv.Coordination;

namespace RaftKv.Tests.Coordination;

/// <summary>Each example on these pages of the manual runs to its end and prints what the page says.</summary>
[Long]
public sealed partial class GuideTests
{
    private const string Directory = "\"data\"";

    // What the SDK adds to each program, and a console that can be read; a type of the program itself hides the platform's.
    private const string Surroundings = """
        global using System;
        global using System.Collections.Generic;
        global using System.IO;
        global using System.Linq;
        global using System.Threading;
        global using System.Threading.Tasks;

        static class Console
        {
            public static List<string> Lines { get; } = [];

            public static void WriteLine(object line)
            {
                lock (Lines)
                    Lines.Add(line.ToString());
            }
        }
        """;

    private static readonly string[] Pages =
    [
        "docs/concepts.md", "docs/using/coordination.md", "docs/using/primitives.md", "docs/using/transactions.md", "docs/using/recipes.md",
        "docs/using/storage.md", "docs/using/mvcc-store.md",
    ];

    private static readonly PortableExecutableReference[] Platform =
    [
        .. ((string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!).Split(Path.PathSeparator)
            .Select(path => MetadataReference.CreateFromFile(path)),
    ];

    public static TheoryData<string, string> Titles =>
        [.. Pages.SelectMany(path => Read(path).Examples.Select(example => (path, example.Title)))];

    [Theory]
    [MemberData(nameof(Titles))]
    public async Task Every_example_of_a_guide_prints_the_documented_output(string path, string title)
    {
        (string beginning, IReadOnlyList<Example> examples) = Read(path);
        Example example = examples.Single(example => example.Title == title);
        using TemporaryFolder folder = new();
        Assert.Contains(Directory, beginning, StringComparison.Ordinal);
        string program = beginning.Replace(Directory, SymbolDisplay.FormatLiteral(folder.Path, quote: true), StringComparison.Ordinal) + example.Code;
        AssemblyLoadContext context = new(title, isCollectible: true);

        try
        {
            Assembly assembly = context.LoadFromStream(Compile(program));
            MethodInfo main = assembly.EntryPoint!.DeclaringType!.GetMethod("<Main>$", BindingFlags.Static | BindingFlags.NonPublic)!;
            // An example without await has a synchronous Main, which returns nothing.
            await Task.Run(() => (Task?)main.Invoke(null, [Array.Empty<string>()]) ?? Task.CompletedTask)
                .WaitAsync(Until.WaitLimit);

            Assert.Equal(example.Printed, (List<string>)assembly.GetType("Console")!.GetProperty("Lines")!.GetValue(null)!);
        }
        finally
        {
            context.Unload();
        }
    }

    private static MemoryStream Compile(string program)
    {
        CSharpCompilation compilation = CSharpCompilation.Create(
            $"Example{Guid.NewGuid():n}",
            [CSharpSyntaxTree.ParseText(program), CSharpSyntaxTree.ParseText(Surroundings)],
            Platform,
            new CSharpCompilationOptions(OutputKind.ConsoleApplication, nullableContextOptions: NullableContextOptions.Annotations));
        MemoryStream assembly = new();
        Type json = Assembly.LoadFrom(Path.Combine(AppContext.BaseDirectory, "System.Text.Json.SourceGeneration.dll"))
            .GetType("System.Text.Json.SourceGeneration.JsonSourceGenerator", throwOnError: true)!;
        CSharpGeneratorDriver.Create((IIncrementalGenerator)Activator.CreateInstance(json)!)
            .RunGeneratorsAndUpdateCompilation(compilation, out Compilation generated, out _);
        Assert.Empty(generated.Emit(assembly).Diagnostics.Where(found => found.Severity == DiagnosticSeverity.Error));
        assembly.Position = 0;
        return assembly;
    }

    private static (string Beginning, IReadOnlyList<Example> Examples) Read(string path)
    {
        DirectoryInfo? folder = new(AppContext.BaseDirectory);
        while (folder is not null && !File.Exists(Path.Combine(folder.FullName, "RaftKv.sln")))
            folder = folder.Parent;
        string page = File.ReadAllText(Path.Combine(folder?.FullName ?? throw new IOException("The repository was not found."), path));
        List<Example> examples = [.. ShownExample().Matches(page).Select((shown, number) => new Example(
            $"{number + 1}: {Heading().Matches(page[..shown.Index]).Last().Groups[1].Value}",
            shown.Groups[1].Value,
            shown.Groups[2].Value.Split('\n', StringSplitOptions.RemoveEmptyEntries)))];
        Assert.NotEmpty(examples);
        Assert.Equal(AnyExample().Count(page), examples.Count);
        return (Beginning().Match(page).Groups[1].Value, examples);
    }

    private sealed record Example(string Title, string Code, string[] Printed);

    [GeneratedRegex("```csharp\n(.*?)```", RegexOptions.Singleline)]
    private static partial Regex Beginning();

    [GeneratedRegex("```cs\n")]
    private static partial Regex AnyExample();

    [GeneratedRegex("```cs\n(.*?)```\n\n```text\n(.*?)```", RegexOptions.Singleline)]
    private static partial Regex ShownExample();

    [GeneratedRegex("^## (.*)$", RegexOptions.Multiline)]
    private static partial Regex Heading();
}
