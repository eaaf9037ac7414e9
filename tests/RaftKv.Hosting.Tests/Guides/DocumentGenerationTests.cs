using RaftKv.Tests.Support;

namespace RaftKv.Hosting.Tests;

/// <summary>Source: docs/using/hosting.md. To write an OpenAPI document, a tool runs the application under another entry assembly.</summary>
[Long]
public sealed class DocumentGenerationTests
{
    private const string Program = """
        using RaftKv;
        using RaftKv.Hosting;
        using System.Threading;
        using System.Threading.Tasks;

        if (args is ["generate"])
        {
            System.Reflection.Assembly.SetEntryAssembly(System.Reflection.Assembly.Load(
                System.IO.File.ReadAllBytes(System.IO.Path.Combine(AppContext.BaseDirectory, "..", "tool"))));
        }
        HostApplicationBuilder builder = Host.CreateApplicationBuilder(args is ["generate"] ? [] : args);
        builder.AddRaftKv(options => options.RequestTimeout = TimeSpan.FromMinutes(1));
        builder.Services.AddSingleton<Leader>().AddHostedService(provider => provider.GetRequiredService<Leader>());
        using IHost host = builder.Build();
        await host.Services.GetRequiredService<IKeyValueStore>().PutAsync("seed", "data");
        await host.StartAsync();
        Leader leader = host.Services.GetRequiredService<Leader>();
        await Task.WhenAny(leader.ExecuteTask!, leader.Led.Task);
        Console.WriteLine($"led: {leader.Led.Task.IsCompleted}");
        await host.StopAsync();

        class Leader(IKeyValueStore store) : LeaderBackgroundService(store)
        {
            public TaskCompletionSource Led { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

            protected override async Task LeadAsync(RaftKv.Coordination.Leadership leadership, CancellationToken stoppingToken) => Led.TrySetResult();
        }
        """;

    [Theory, Slow]
    [InlineData("GetDocument.Insider")]
    [InlineData("dotnet-swagger")]
    [InlineData("NSwag.AspNetCore.Launcher")]
    public async Task Generating_an_OpenAPI_document_creates_no_files_and_starts_no_background_work(string tool)
    {
        using TemporaryFolder folder = new();
        string program = BankProgram.Build(Program, Path.Combine(folder.Path, "bin"));
        File.WriteAllBytes(Path.Combine(folder.Path, "tool"), BankProgram.BuildEmptyAssembly(tool));
        string project = Directory.CreateDirectory(Path.Combine(folder.Path, "project")).FullName;
        string projectFile = Path.Combine(project, "Bank.csproj");
        File.WriteAllText(projectFile, "");

        string printed = await PackageFeed.RunAsync("dotnet", [program, "generate"], project);

        Assert.Equal([projectFile], Directory.GetFileSystemEntries(project));
        Assert.Contains("led: False", printed, StringComparison.Ordinal);
        Assert.DoesNotMatch("InMemory|suspended", printed);
        Assert.Contains("led: True", await PackageFeed.RunAsync("dotnet", [program, "--environment=Development"], project), StringComparison.Ordinal);
        Assert.NotEmpty(Directory.GetDirectories(project));
    }
}
