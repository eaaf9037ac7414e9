using RaftKv.Node.Start;
using RaftKv.Node.Tests.Support;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;
using RaftKv.Testing.Disk;

namespace RaftKv.Node.Tests.Start;

/// <summary>starts.txt has what a start does with the same directories.</summary>
public sealed class StartForecastTests
{
    [Theory]
    [InlineData("sole", "no log.created", "resume")]
    [InlineData("sole", "no state", "resume")]
    [InlineData("sole", "damaged state", "repair (damaged state)")]
    [InlineData("sole", "newer state", "refuse (state ahead of log)")]
    [InlineData("sole", "second-cluster", "refuse (second cluster)")]
    [InlineData("sole", "forced", "finish operation (unfinished force)")]
    [InlineData("sole", "no log", "refuse (lost log) alone or as one of two members; repair (lost log) as one of three or more")]
    [InlineData("sole", "no identity", "refuse (lost identity) alone or as one of two members; repair (lost identity) as one of three or more")]
    [InlineData("sole compacted", "no state", "refuse (lost state) alone; repair (lost state) as one of two members or as one of three or more")]
    public void The_files_tell_what_a_start_would_do(string kind, string change, string forecast)
    {
        using TestDirectory data = new();
        SimulatedDisk disk = new PreparedDirectory(kind, logDirectory: "", [change]).Disk;
        foreach (string file in disk.Files())
        {
            Directory.CreateDirectory(Path.GetDirectoryName(Path.Combine(data.Path, file))!);
            File.WriteAllBytes(Path.Combine(data.Path, file), disk.ReadFile(file));
        }
        using IStorageDirectory root = OsDirectory.Open(data.Path), log = root.OpenDirectory("wal");

        Assert.Equal(forecast, StartForecast.For(root, log, change == "no log" ? null : WalInspector.Verify(log)));
    }
}
