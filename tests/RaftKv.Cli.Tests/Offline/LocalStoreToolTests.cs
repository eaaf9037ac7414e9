using System.Text.Json.Nodes;
using RaftKv.Storage.Local;
using RaftKv.Tests.Support;

namespace RaftKv.Cli.Tests.Offline;

/// <summary><c>check</c>, <c>inspect</c> and <c>salvage</c> take the directory of a local store, and never change it.</summary>
public sealed class LocalStoreToolTests : IDisposable
{
    private const string Segment = "data/0000000000000000001.wal";

    private readonly TemporaryFolder _folder = new();

    // Leaves the files of a killed process, without the lock file. All commits are only in the log.
    public LocalStoreToolTests()
    {
        using LocalStore store = LocalStore.Open(Named("live"));
        store.Put("a", "first");
        store.Put("a", "second");
        store.Put("b", "third");
        Directory.CreateDirectory(Named("data"));
        foreach (string file in Directory.GetFiles(Named("live")).Where(file => Path.GetFileName(file) != "LOCK"))
            File.Copy(file, Named($"data/{Path.GetFileName(file)}"));
    }

    [Fact]
    public async Task A_killed_store_is_sound_and_is_salvaged_with_its_log()
    {
        Assert.Contains("sound: true", await RunAsync(0, "check"), StringComparison.Ordinal);
        Assert.Equal(3, (long)JsonNode.Parse(await RunAsync(0, "inspect", "-o", "json"))!["commits after checkpoint"]!);
        await SalvageAsync(0);
        Assert.Contains("already contains", await SalvageAsync(1), StringComparison.Ordinal);
        Assert.Equal(["second", "third"], SalvagedValues());
    }

    [Fact]
    public async Task A_salvage_continues_after_a_gap_in_the_log_and_reports_stale_keys()
    {
        byte[] segment = await File.ReadAllBytesAsync(Named(Segment));
        segment[segment.AsSpan().IndexOf("second"u8)] ^= 1;
        await File.WriteAllBytesAsync(Named(Segment), segment);

        Assert.Contains("raftkv salvage", await RunAsync(1, "check"), StringComparison.Ordinal);
        Assert.Contains("at or before revision 3 may be stale", await SalvageAsync(1), StringComparison.Ordinal);
        Assert.Equal(["first", "third"], SalvagedValues());
    }

    [Long]
    [Theory]
    [InlineData("local-store")]
    [InlineData("store.db")]
    public async Task A_missing_file_is_reported_and_a_complete_log_replaces_it(string file)
    {
        File.Delete(Named($"data/{file}"));

        Assert.Contains("the file is missing", await RunAsync(1, "check"), StringComparison.Ordinal);
        await SalvageAsync(0);
        Assert.Equal(["second", "third"], SalvagedValues());
    }

    [Fact]
    public async Task An_unfinished_copy_and_an_open_store_are_refused_without_any_output()
    {
        File.Move(Named("data/local-store"), Named("data/local-store.copy"));
        using LocalStore store = LocalStore.Open(Named("live"));

        Assert.Contains("did not finish", await SalvageAsync(1), StringComparison.Ordinal);
        (_, string output) = await Tool.RunAsync("salvage", $"--data-dir={Named("live")}", $"--output={Named("copy")}");
        Assert.Contains("stop its application", output, StringComparison.Ordinal);
        Assert.False(Directory.Exists(Named("copy")));
    }

    public void Dispose() => _folder.Dispose();

    private string Named(string name) => Path.Combine(_folder.Path, name);

    private Task<string> SalvageAsync(int expectedExitCode) => RunAsync(expectedExitCode, "salvage", $"--output={Named("copy")}");

    private async Task<string> RunAsync(int expectedExitCode, params string[] command)
    {
        byte[][] ReadFiles() => [.. Directory.GetFiles(Named("data")).Order().Select(File.ReadAllBytes)];
        byte[][] before = ReadFiles();
        (int exitCode, string output) = await Tool.RunAsync([.. command, $"--data-dir={Named("data")}"]);
        Assert.True(exitCode == expectedExitCode, output);
        Assert.Equal(before, ReadFiles());
        return output;
    }

    private string[] SalvagedValues()
    {
        using LocalStore store = LocalStore.Open(Named("copy"));
        return [.. store.List("").Select(entry => entry.ValueText)];
    }
}
