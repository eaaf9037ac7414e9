namespace RaftKv.Node.Tests.Start;

/// <summary>starts.txt has what a start does with the same directories.</summary>
public sealed class StartForecastTests
{
    private const string IfReadmitted = " if the settings list three or more members or join a cluster";

    [Theory]
    [InlineData("sole", "no log.created", "resume")]
    [InlineData("sole", "no state", "resume")]
    [InlineData("sole", "damaged state", "repair (damaged state)")]
    [InlineData("sole", "newer state", "refuse (state ahead of log)")]
    [InlineData("sole", "second-cluster", "refuse (second cluster)")]
    [InlineData("sole", "damaged entry", "refuse (lost entries)")]
    [InlineData("sole", "no log", $"repair (lost log){IfReadmitted}; otherwise, and always with Peers, refuse (lost log)")]
    [InlineData("sole", "no identity", $"repair (lost identity){IfReadmitted}, or have Peers and several voters; otherwise refuse (lost identity)")]
    [InlineData("sole compacted", "no state", "refuse (lost state)")]
    [InlineData("sole compacted", "damaged entry", "resume (checkpoint has entries)")]
    [InlineData("of three compacted", "no state", "repair (lost state)")]
    [InlineData("of three custom", "no log.created", "depends on the custom log store")]
    public void The_files_tell_what_a_start_would_do(string kind, string change, string forecast) =>
        Assert.Equal(forecast, ForecastVerifier.Read(new PreparedDirectory(kind, logDirectory: "", [change]).Disk.Root)?.ToString());
}
