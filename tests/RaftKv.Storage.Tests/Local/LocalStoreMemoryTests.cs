using System.Diagnostics;
using RaftKv.Storage.Local;

namespace RaftKv.Storage.Tests.Local;

/// <summary>Runs itself in a process that has the memory limit which .NET derives from a container of 256 MiB.</summary>
[Long]
public sealed class LocalStoreMemoryTests
{
    private const string LimitVariable = "DOTNET_GCHeapHardLimit";
    private const string Limit = "C000000";

    [Fact]
    public void The_cache_follows_the_memory_limit_unless_it_was_set()
    {
        if (Environment.GetEnvironmentVariable(LimitVariable) == Limit)
        {
            Assert.Equal(48 << 20, new LocalStoreOptions().ToMvccOptions().CacheBytes);
            Assert.Equal(256 << 20, new LocalStoreOptions { CacheBytes = 256 << 20 }.ToMvccOptions().CacheBytes);
            return;
        }
        using Process process = LocalWorld.StartTestProcess(typeof(LocalStoreMemoryTests), LimitVariable, Limit);
        string output = process.StandardOutput.ReadToEnd();
        process.WaitForExit();
        Assert.True(process.ExitCode == 0, output);
    }
}
