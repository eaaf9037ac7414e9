namespace RaftKv.Integrations.Tests.Caching;

/// <summary>An application whose factories take a <c>HybridCacheEntryContext</c>. By default, such a miss ends with <c>SetAsync</c>.</summary>
public sealed class EntryContextTests
{
    private const string Program = """
        using Microsoft.Extensions.Caching.Hybrid;
        using RaftKv;
        using RaftKv.Hosting;

        await using KeyValueStore store = await KeyValueStore.OpenAsync(new() { DataDirectory = "data", RequestTimeout = TimeSpan.FromMinutes(3) });
        HybridCache[] caches = [.. Enumerable.Range(0, 3).Select(_ => new RaftKvBuilder(new ServiceCollection().AddSingleton<IKeyValueStore>(store))
            .AddHybridCache().Services.BuildServiceProvider().GetRequiredService<HybridCache>())];
        int runs = 0;

        await DeliverAsync(0);
        for (int i = 0; i < 90; i++)
        {
            await ReadAsync(i % 3, "shared", async _ => await Task.Yield());
            await DeliverAsync(i % 3);
        }
        Console.WriteLine($"runs {runs}");

        await ReadAsync(1, "after");
        await caches[0].GetOrCreateAsync("after", (HybridCacheEntryContext _, CancellationToken _) => new ValueTask<string>("value"));
        await caches[0].SetAsync("after", "value");
        await ReadAsync(1, "inside");
        await ReadAsync(0, "inside", _ => caches[0].SetAsync("inside", "value"));
        await ReadAsync(1, "outer", async _ => await ReadAsync(1, "inner"));
        await ReadAsync(0, "outer", async _ => await ReadAsync(0, "inner"));
        await ReadAsync(1, "uncached", async context => context.Flags = HybridCacheEntryFlags.DisableLocalCacheWrite);
        await ReadAsync(1, "untagged", _ => caches[1].RemoveByTagAsync("untagged"));
        await DeliverAsync(0);
        foreach (string key in (string[])["after", "inside", "outer", "inner", "uncached", "untagged"])
            Console.WriteLine($"{key} {await HasAsync(caches[1], key)}");

        ValueTask<string> ReadAsync(int at, string key, Func<HybridCacheEntryContext, ValueTask> work = null) => caches[at].GetOrCreateAsync(
            key,
            async (HybridCacheEntryContext context, CancellationToken _) =>
            {
                runs++;
                context.Expiration = TimeSpan.FromHours(1);
                await (work?.Invoke(context) ?? default);
                return "value";
            },
            tags: [key]);

        // Invalidations arrive in order, so all earlier ones of the replica have arrived when this one has.
        async Task DeliverAsync(int replica)
        {
            foreach (HybridCache cache in caches)
                await cache.GetOrCreateAsync("mark", _ => new ValueTask<string>("value"));
            await caches[replica].RemoveAsync("mark");
            using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(1));
            using CancellationTokenSource deadline = new(TimeSpan.FromMinutes(3));
            foreach (HybridCache cache in caches)
            {
                while (await HasAsync(cache, "mark"))
                    await timer.WaitForNextTickAsync(deadline.Token);
            }
        }

        static async Task<bool> HasAsync(HybridCache cache, string key) => null != await cache.GetOrCreateAsync(
            key, _ => new ValueTask<string>(""), new() { Flags = HybridCacheEntryFlags.DisableUnderlyingData });
        """;

    [Long, Slow]
    [Fact]
    public async Task A_miss_evicts_no_other_replica_but_the_applications_own_set_does()
    {
        using TemporaryFolder folder = new();
        await PackageFeed.FillAsync(folder.Path);
        string project = Directory.CreateDirectory(Path.Combine(folder.Path, "App")).FullName;
        await File.WriteAllTextAsync(Path.Combine(project, "Program.cs"), Program);
        await File.WriteAllTextAsync(Path.Combine(project, "App.csproj"), $"""
            <Project Sdk="Microsoft.NET.Sdk.Web">
              <PropertyGroup>
                <TargetFramework>net11.0</TargetFramework>
                <ImplicitUsings>enable</ImplicitUsings>
                <InvariantGlobalization>true</InvariantGlobalization>
                <NuGetAudit>false</NuGetAudit>
              </PropertyGroup>
              <ItemGroup>
                <PackageReference Include="RaftKv.FusionCache" Version="{await PackageFeed.VersionAsync()}" />
              </ItemGroup>
            </Project>
            """);
        await PackageFeed.RunAsync("dotnet", ["build", "--output", "built", "-p:RunAnalyzers=false"], project);

        string output = await PackageFeed.RunAsync("dotnet", [Path.Combine("built", "App.dll")], project);

        Assert.Equal(
            "runs 3, after False, inside False, outer True, inner True, uncached False, untagged False", output.Trim().ReplaceLineEndings(", "));
    }
}
