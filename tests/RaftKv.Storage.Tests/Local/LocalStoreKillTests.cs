using System.Diagnostics;
using System.Globalization;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Local;
using static RaftKv.Storage.Tests.Local.LocalWorld;

namespace RaftKv.Storage.Tests.Local;

/// <summary>Kills a real process that writes to a real directory. The process is this test program, with the directory in a variable.</summary>
[Long]
public sealed class LocalStoreKillTests
{
    private const string DirectoryVariable = "RAFTKV_LOCAL_STORE_TO_WRITE";
    private const string Acknowledged = "acknowledged ";
    private const int WriterCount = 3;
    private const int CommitsPerWriterMax = 5_000;

    [Fact]
    public void Every_acknowledged_commit_survives_a_killed_process()
    {
        if (Environment.GetEnvironmentVariable(DirectoryVariable) is { } directory)
        {
            WriteUntilKilled(directory);
            return;
        }
        LocalStoreDirectoryTests.InTemporaryDirectory(path =>
        {
            List<string> keys = [];
            foreach (int commits in new[] { 1, 150, 300 })
                keys.AddRange(StartAndKill(path, commits));
            using LocalStore store = LocalStore.Open(path);
            Assert.All(keys, key => Assert.Equal(Value(key.Length, 2000), store.Get($"a/{key}")?.Value.ToArray()));
            Assert.Equal(Keys(store.List("a/")).Select(key => key[2..]), Keys(store.List("b/")).Select(key => key[2..]));
            Assert.Empty(store.Engine.Check().Defects);
        });
    }

    // Small segments and frequent checkpoints let the kill hit them too.
    private static void WriteUntilKilled(string path)
    {
        using LocalStore store = LocalStore.OpenIn(OsDirectory.Open(path), Options(runsInline: false));
        using TextWriter output = TextWriter.Synchronized(new StreamWriter(Console.OpenStandardOutput()) { AutoFlush = true });
        long run = store.Revision;
        Parallel.For(0, WriterCount, writer =>
        {
            for (int i = 0; i < CommitsPerWriterMax; i++)
            {
                string key = string.Create(CultureInfo.InvariantCulture, $"{run}-{writer}-{i}");
                store.Commit(new LocalBatch().Put($"a/{key}", Value(key.Length, 2000)).Put($"b/{key}", key));
                output.WriteLine(Acknowledged + key);
            }
        });
    }

    private static List<string> StartAndKill(string path, int commits)
    {
        using Process process = StartTestProcess(typeof(LocalStoreKillTests), DirectoryVariable, path);
        List<string> keys = [];
        try
        {
            // The pipe's buffer is smaller than the writer's output, so the writer cannot finish before it is killed.
            while (process.StandardOutput.ReadLine() is { } line)
            {
                if (!line.StartsWith(Acknowledged, StringComparison.Ordinal))
                    continue;
                keys.Add(line[Acknowledged.Length..]);
                if (keys.Count != commits)
                    continue;
                Assert.Throws<StorageLockedException>(() => LocalStore.Open(path));
                process.Kill();
            }
        }
        finally
        {
            process.Kill();
            process.WaitForExit();
        }
        Assert.InRange(keys.Count, commits, WriterCount * CommitsPerWriterMax - 1);
        return keys;
    }
}
