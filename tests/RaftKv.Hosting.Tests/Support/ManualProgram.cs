using System.Reflection;
using Microsoft.AspNetCore.Builder;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;

namespace RaftKv.Hosting.Tests;

/// <summary>Compiles parts of the first web application under a heading of the manual, for a host that the test supplies.</summary>
internal sealed class ManualProgram(string page, string heading)
{
    private readonly string _text = File.ReadAllText(Path.Combine(PackageFeed.Root, page)).Split(heading)[1].Split("```csharp")[1];

    /// <summary>Registers the program's services, except for the store.</summary>
    public Action<WebApplicationBuilder> CompileServices() => Compile<WebApplicationBuilder>(
        "builder",
        _text.Split("CreateBuilder(args);")[1].Split("WebApplication app")[0]
            .Replace("builder.AddRaftKv()", "new RaftKvBuilder(builder.Services)", StringComparison.Ordinal));

    public Action<WebApplication> CompileEndpoints() => Compile<WebApplication>("app", _text.Split("builder.Build();")[1].Split("app.Run();")[0]);

    private Action<T> Compile<T>(string parameter, string body)
    {
        string usings = _text.Split("WebApplicationBuilder")[0];
        string code = $"using System; using System.Linq; using System.Threading; using System.Threading.Tasks; {usings}"
            + $"public static class Recipe {{ public static void Run({typeof(T).Name} {parameter}) {{ {body} }} }}";
        string[] references = ((string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!).Split(Path.PathSeparator);
        CSharpCompilation compilation = CSharpCompilation.Create(
            "Recipe", [CSharpSyntaxTree.ParseText(code)], references.Select(path => MetadataReference.CreateFromFile(path)),
            new CSharpCompilationOptions(OutputKind.DynamicallyLinkedLibrary, nullableContextOptions: NullableContextOptions.Enable));
        using MemoryStream image = new();
        Assert.Empty(compilation.Emit(image).Diagnostics.Where(found => found.Severity == DiagnosticSeverity.Error));
        return Assembly.Load(image.ToArray()).GetType("Recipe")!.GetMethod("Run")!.CreateDelegate<Action<T>>();
    }
}
