using RaftKv.Storage.Disk;
using RaftKv.Testing.Logs;

namespace RaftKv.Testing.Tests.Logs;

/// <summary>Source: <see cref="LogStoreConformance"/>.</summary>
public sealed class LogStoreConformanceTests
{
    private const string Durable = "What_was_flushed_survives_a_power_cut";
    private const string TooEarly = "Flush returned before its changes were durable";

    public static TheoryData<string> Names() => [.. LogStoreConformance.Names];

    [Theory]
    [MemberData(nameof(Names))]
    public void A_correct_log_store_passes_every_case(string name) => Assert.True(LogStoreConformance.Run(name, Simulated(Flaw.None)));

    [Theory]
    [InlineData(Flaw.NeverSyncs, Durable, TooEarly)]
    [InlineData(Flaw.SyncsBeforeItWrites, Durable, TooEarly)]
    [InlineData(Flaw.SyncsOnlyItsFirstFlush, Durable, TooEarly)]
    [InlineData(Flaw.SyncsOnlyEntries, Durable, TooEarly)]
    [InlineData(Flaw.WritesAtTheNextFlush, Durable, TooEarly)]
    [InlineData(Flaw.ForgetsTheDirectory, Durable, TooEarly)]
    [InlineData(Flaw.CommitsEachCall, "What_was_not_flushed_is_gone_after_a_power_cut", "durable atomically")]
    [InlineData(Flaw.CommitsHardStateApart, "A_power_cut_within_a_flush_leaves_all_of_it_or_nothing", "some of its changes but not all")]
    [InlineData(Flaw.CommitsWhenDisposed, "Disposing_keeps_what_was_flushed_and_drops_the_rest", "disposed of")]
    [InlineData(Flaw.IgnoresTruncate, "Truncated_entries_are_replaced", "entry 20 of group 0 is different")]
    [InlineData(Flaw.ReleasesOneTooMany, "A_log_goes_on_after_what_was_released_also_beyond_its_end", "entry 2 of group 0")]
    [InlineData(Flaw.MixesGroups, "Groups_are_kept_apart", "group 0")]
    [InlineData(Flaw.ReadsBeyondTheRange, "Any_range_is_read_and_a_reader_may_stop_early", "more entries than requested")]
    [InlineData(Flaw.SharesItsArrays, "Entries_of_all_sizes_are_read_as_they_were_appended", "is different")]
    [InlineData(Flaw.BelongsToOneThread, "Calls_may_come_from_one_thread_after_another", "another thread")]
    public void A_flawed_log_store_fails_with_a_description_of_the_flaw(Flaw flaw, string name, string words) =>
        Assert.Contains(words, Fault(name, Simulated(flaw)), StringComparison.Ordinal);

    [Theory]
    [InlineData(Flaw.NeverSyncs)]
    [InlineData(Flaw.SyncsBeforeItWrites)]
    [InlineData(Flaw.SyncsOnlyItsFirstFlush)]
    [InlineData(Flaw.SyncsOnlyEntries)]
    public void A_missing_fsync_on_real_files_is_detected_or_reported_as_inconclusive(Flaw flaw)
    {
        using LogStoreHarness harness = OnFiles(flaw);
        if (harness.CutsPower)
            Assert.StartsWith(TooEarly, Fault(Durable, harness), StringComparison.Ordinal);
        else
            Assert.False(LogStoreConformance.Run(Durable, harness));
    }

    [Fact]
    public void Writes_buffered_in_the_process_are_detected_with_real_files_on_every_platform() =>
        Assert.StartsWith(TooEarly, Fault(Durable, OnFiles(Flaw.WritesAtTheNextFlush)), StringComparison.Ordinal);

    [Long]
    [Fact]
    public void The_durability_case_is_inconclusive_on_an_in_memory_file_system()
    {
        Assert.SkipUnless(Directory.Exists("/dev/shm"), "There is no /dev/shm.");
        Assert.False(LogStoreConformance.Run(Durable, OnFiles(Flaw.NeverSyncs, "/dev/shm")));
    }

    private static string Fault(string name, LogStoreHarness harness) =>
        Assert.Throws<LogStoreFaultException>(() => LogStoreConformance.Run(name, harness)).Message;

    private static LogStoreHarness Simulated(Flaw flaw) => LogStoreHarness.OnSimulatedDisk(directory => new JournalStore(directory, flaw));

    private static LogStoreHarness OnFiles(Flaw flaw, string? parent = null) => LogStoreHarness.OnFiles(
        path =>
        {
            using IStorageDirectory directory = OsDirectory.Open(path);
            return new JournalStore(directory, flaw);
        },
        parent);
}
