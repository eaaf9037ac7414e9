using RaftKv.Samples.SqliteLog;
using RaftKv.Testing.Logs;

namespace RaftKv.SqliteLog.Tests;

/// <summary>Source: <see cref="SqliteLogStore"/>.</summary>
public sealed class ConformanceTests
{
    private const string Durable = "What_was_flushed_survives_a_power_cut";

    public static TheoryData<string> Names() => [.. LogStoreConformance.Names];

    [Theory]
    [MemberData(nameof(Names))]
    public void The_SQLite_log_store_passes_the_conformance_cases(string name)
    {
        using LogStoreHarness harness = LogStoreHarness.OnFiles(folder => new SqliteLogStore(folder));

        bool wasFullyChecked = LogStoreConformance.Run(name, harness);

        // In real files the power is cut between calls only; within a commit it is SQLite's promise.
        Assert.True(wasFullyChecked || !harness.CutsPower || name.Contains("within_a_flush", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("OFF")]
    [InlineData("NORMAL")]
    public void The_conformance_cases_fail_if_commits_do_not_wait_for_the_disk(string synchronous)
    {
        using LogStoreHarness harness = LogStoreHarness.OnFiles(folder => new SqliteLogStore(folder, $"PRAGMA synchronous = {synchronous};"));
        Assert.SkipUnless(harness.CutsPower, "This system does not tell which pages of the temporary folder are on the disk.");

        LogStoreFaultException fault = Assert.Throws<LogStoreFaultException>(() => LogStoreConformance.Run(Durable, harness));

        Assert.StartsWith("Flush returned before its changes were durable", fault.Message, StringComparison.Ordinal);
    }
}
