using System.Reflection;
using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;

namespace RaftKv.Hosting.Tests;

/// <summary>Builds the bank of the manual into a program, as <c>dotnet new web</c> would.</summary>
internal static partial class BankProgram
{
    // What the SDK adds to each web application, and three routes by which the test sees who leads and stops a replica as a signal would.
    private const string Surroundings = """
        global using System;
        global using System.Collections.Generic;
        global using System.Linq;
        global using Microsoft.AspNetCore.Builder;
        global using Microsoft.AspNetCore.Hosting;
        global using Microsoft.AspNetCore.Http;
        global using Microsoft.Extensions.DependencyInjection;
        global using Microsoft.Extensions.Hosting;
        using Microsoft.AspNetCore.Diagnostics.HealthChecks;
        using RaftKv.Hosting;

        [assembly: HostingStartup(typeof(Probe))]

        public class Probe : IHostingStartup, IStartupFilter
        {
            public void Configure(IWebHostBuilder builder) =>
                builder.ConfigureServices(services => services.AddSingleton<IStartupFilter>(this).AddHealthChecks().AddRaftKv());

            public Action<IApplicationBuilder> Configure(Action<IApplicationBuilder> next) => app =>
            {
                IServiceProvider services = app.ApplicationServices;
                app.UseHealthChecks("/ready", new HealthCheckOptions { Predicate = check => check.Tags.Contains("ready") });
                app.Map("/role", one => one.Run(http => http.Response.WriteAsync($"{services.GetService<RaftKv.KeyValueStore>()!.Status.Role}")));
                app.Map("/stop", one => one.Run(async _ => services.GetService<IHostApplicationLifetime>()!.StopApplication()));
                next(app);
            };
        }
        """;

    private const string RuntimeConfiguration = """
        {
          "runtimeOptions": {
            "rollForward": "Major",
            "framework": { "name": "Microsoft.AspNetCore.App", "version": "11.0.0" },
            "configProperties": { "System.Globalization.Invariant": true, "System.Runtime.TieredPGO": false }
          }
        }
        """;

    private static readonly string[] Packages =
        ["RaftKv", "RaftKv.Raft", "RaftKv.Storage", "RaftKv.Node", "RaftKv.Hosting", "K4os.Compression.LZ4", "DistributedLock.Core", "Cronos"];

    private static readonly PortableExecutableReference[] References =
    [
        .. ((string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!).Split(Path.PathSeparator)
            .Where(path => !path.StartsWith(AppContext.BaseDirectory, StringComparison.Ordinal))
            .Concat(Packages.Select(PathOf)).Select(path => MetadataReference.CreateFromFile(path)),
    ];

    /// <summary>The program as the manual shows it.</summary>
    public static string Text { get; } =
        Shown().Match(File.ReadAllText(Path.Combine(PackageFeed.Root, "docs", "using", "own-state.md"))).Groups[1].Value;

    /// <summary>Writes a program into a new folder, and returns the file to run.</summary>
    public static string Build(string text, string folder, string surroundings = Surroundings)
    {
        Directory.CreateDirectory(folder);
        CSharpCompilation compilation = CSharpCompilation.Create(
            "Bank",
            [CSharpSyntaxTree.ParseText(text), CSharpSyntaxTree.ParseText(surroundings)],
            References,
            new CSharpCompilationOptions(OutputKind.ConsoleApplication, nullableContextOptions: NullableContextOptions.Enable));
        Type json = Assembly.LoadFrom(PathOf("System.Text.Json.SourceGeneration"))
            .GetType("System.Text.Json.SourceGeneration.JsonSourceGenerator", throwOnError: true)!;
        CSharpGeneratorDriver.Create((IIncrementalGenerator)Activator.CreateInstance(json)!)
            .RunGeneratorsAndUpdateCompilation(compilation, out Compilation generated, out _);
        string program = Path.Combine(folder, "Bank.dll");
        using (FileStream file = File.Create(program))
            Assert.Empty(generated.Emit(file).Diagnostics.Where(found => found.Severity == DiagnosticSeverity.Error));
        File.WriteAllText(Path.Combine(folder, "Bank.runtimeconfig.json"), RuntimeConfiguration);
        foreach (string package in Packages)
            File.Copy(PathOf(package), Path.Combine(folder, $"{package}.dll"));
        return program;
    }

    /// <summary>Returns the image of an assembly that has only a name.</summary>
    public static byte[] BuildEmptyAssembly(string name)
    {
        using MemoryStream image = new();
        Assert.True(CSharpCompilation.Create(name, [], References, new(OutputKind.DynamicallyLinkedLibrary)).Emit(image).Success);
        return image.ToArray();
    }

    private static string PathOf(string assembly) => Path.Combine(AppContext.BaseDirectory, $"{assembly}.dll");

    [GeneratedRegex("# Replicated objects\n.*?```cs\n(.*?)```", RegexOptions.Singleline)]
    private static partial Regex Shown();
}
