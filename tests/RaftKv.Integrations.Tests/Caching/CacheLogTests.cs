using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using RaftKv.Hosting;
using RaftKv.Integrations.Tests.Support;

namespace RaftKv.Integrations.Tests.Caching;

/// <summary>Cache keys and tags often contain session IDs or personal data.</summary>
public sealed class CacheLogTests
{
    [Theory]
    [InlineData(LogLevel.Information, false)]
    [InlineData(LogLevel.Debug, true)]
    public async Task Keys_and_tags_are_logged_only_below_the_default_level(LogLevel level, bool showsKeys)
    {
        await using TestStore test = await TestStore.StartAsync(false);
        using LineLogger log = new() { IncludesExceptions = true };
        ServiceCollection services = new();
        services.AddSingleton(test.Store).AddLogging(logging => logging.SetMinimumLevel(level).AddProvider(new Provider(log)));
        await using ServiceProvider provider = new RaftKvBuilder(services).AddHybridCache().Services.BuildServiceProvider();
        HybridCache cache = provider.GetRequiredService<HybridCache>();

        await cache.GetOrCreateAsync("s3cret-key", static _ => ValueTask.FromResult(1), tags: ["s3cret-tag"]);
        await cache.SetAsync("s3cret-key", 2);
        await cache.RemoveByTagAsync("s3cret-tag");
        await cache.RemoveAsync("s3cret-key");
        await Assert.ThrowsAsync<IOException>(
            async () => await cache.GetOrCreateAsync<int>("s3cret-key", static _ => throw new IOException("The database is down.")));

        Assert.Equal(showsKeys, log.Lines.Any(static line => line.Contains("s3cret", StringComparison.Ordinal)));
        Assert.Contains(log.Warnings, static line => line.Text.Contains("The database is down.", StringComparison.Ordinal));
    }

    private sealed class Provider(LineLogger log) : ILoggerProvider
    {
        public ILogger CreateLogger(string categoryName) => log;

        public void Dispose() => log.Dispose();
    }
}
