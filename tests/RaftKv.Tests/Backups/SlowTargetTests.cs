using RaftKv.Tests.Support;

namespace RaftKv.Tests.Backups;

/// <summary>A target that makes progress, but cannot keep up with the writes, causes no failure. The log must warn all the same.</summary>
public sealed class SlowTargetTests
{
    private const int CompactionEvent = 241;
    private const int OverdueEvent = 242;

    private SimulatedMember _member = null!;
    private bool _isSlow;

    private KeyValueStore Store => _member.Store;

    [Fact]
    public void The_leader_warns_once_before_it_compacts_unsaved_revisions() => Run(async () =>
    {
        _isSlow = true;

        await WriteUntilAsync(() => CountOf(CompactionEvent) > 0 || Store.Status.CompactedRevision > 1);

        Assert.Equal((1, 0), (CountOf(CompactionEvent), Store.Status.CompactedRevision));
        await WriteUntilAsync(() => Store.Status.CompactedRevision > 15);
        Assert.Equal((1, null), (CountOf(CompactionEvent), Store.BackupStatus!.Failure));
    });

    [Fact]
    public void The_leader_warns_once_each_time_the_backups_become_overdue() => Run(async () =>
    {
        for (int outage = 1; outage <= 2; outage++)
        {
            _isSlow = true;
            await WriteUntilAsync(() => Store.BackupStatus!.IsOverdue);
            await _member.SettleAsync();
            Assert.Equal(outage, CountOf(OverdueEvent));

            _isSlow = false;
            await WriteUntilAsync(() => !Store.BackupStatus!.IsOverdue);
        }
    });

    [Fact]
    public void Backups_that_keep_up_cause_no_warning() => Run(async () =>
    {
        await WriteUntilAsync(() => Store.Status.CompactedRevision > 20);

        Assert.Empty(_member.Log.Warnings);
    });

    private void Run(Func<Task> test)
    {
        MemoryTarget target = new()
        {
            BeforeWrite = async _ =>
            {
                while (_isSlow)
                {
                    await _member.SettleAsync().InPlace();
                    Store.Backups!.RunningRound?.RecordProgressAndThrottle();
                }
            },
        };
        BackupOptions backup = new() { Target = target, Interval = TimeSpan.FromSeconds(1), Timeout = TimeSpan.FromSeconds(6) };
        SimulatedMember.Run(backup, members: 1, revisionsMax: 2, test: async member =>
        {
            _member = member;
            await member.UntilAsync(() => Store.BackupStatus!.LastGood is not null, "the first backup is saved");
            await test();
        });
    }

    private int CountOf(int eventId) => _member.Log.Warnings.Count(warning => warning.EventId == eventId);

    private Task WriteUntilAsync(Func<bool> condition) => _member.UntilAsync(
        async () =>
        {
            await _member.PutAsync("key");
            await _member.SettleAsync();
            return condition();
        },
        "the writes have had their effect");
}
