using System.Globalization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace RaftKv.Released.Tests;

/// <summary>Packed values, encrypted backups, erasures, jobs and queues of an earlier release keep their meaning.</summary>
public sealed class ReleasedBillingTests
{
    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithJobs), MemberType = typeof(ReleasedFiles))]
    public async Task A_packed_store_keeps_its_data_and_its_erasure_and_continues_its_encrypted_backups(string release)
    {
        Requires.BackupEncryption();
        using ReleasedFiles files = new(release, "packed", "encrypted");
        string expected;
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(Layout.Packed(files.PathOf(""))))
        {
            Assert.Equal(files.Seen("packed"), await Contents.DescribeAsync(store));
            ErasureStatus erasure = await store.GetErasureStatusAsync();
            Assert.Equal(files.Seen("packed.erasure"), $"{erasure.Revision} {erasure.Members.Single().IsDone}");

            long revision = (await store.PutAsync("documents/4", new string('y', 3000))).Revision;
            expected = await Contents.DescribeWithLeasesAsync(store);
            await Until.True(() => store.BackupStatus?.Revision == revision, "the write is saved");
        }

        Assert.Equal(expected, await RestoreAsync(files, revision: 0));
    }

    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithJobs), MemberType = typeof(ReleasedFiles))]
    public async Task Every_saved_revision_of_an_encrypted_chain_restores(string release)
    {
        Requires.BackupEncryption();
        using ReleasedFiles files = new(release, "encrypted");
        long[] revisions = files.SavedRevisions("encrypted");

        Assert.Equal(3, revisions.Length);
        foreach (long revision in revisions)
            Assert.Equal(files.Seen($"encrypted.{revision}"), await RestoreAsync(files, revision));
    }

    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithJobs), MemberType = typeof(ReleasedFiles))]
    public async Task A_job_resumes_without_repeating_or_skipping_a_due_time(string release)
    {
        using ReleasedFiles files = new(release, "jobs");
        using IHost host = await Billing.StartAsync(files.PathOf("jobs"), new ShiftedClock(files.WrittenAt.AddMinutes(10)));
        KeyValueStore store = host.Services.GetRequiredService<KeyValueStore>();

        await Billing.WaitForKeysAsync(store, "runs/", 20);

        IReadOnlyList<KeyValue> runs = (await store.RangeAsync(KeyRange.Prefix("runs/"))).Items;
        long first = long.Parse(runs[0].KeyText["runs/".Length..], CultureInfo.InvariantCulture);
        Assert.Equal(runs.Select((_, at) => ($"runs/{first + at}", 1L)), runs.Select(run => (run.KeyText, run.Version)));
        await host.StopAsync();
    }

    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithJobs), MemberType = typeof(ReleasedFiles))]
    public async Task A_queue_keeps_its_attempts_dead_letters_and_delays(string release)
    {
        const string DeadLetter = "dead letter: dead, 3 attempts, failure 3\n";
        using ReleasedFiles files = new(release, "queue");

        Assert.Equal(
            $"queue: 3 items, 2 ready, 1 dead\n{DeadLetter}item: retried, attempt 3, failure 2\nitem: new, attempt 1, no failure\n",
            await DrainAsync(minutesLater: 59));
        Assert.Equal($"queue: 1 items, 1 ready, 1 dead\n{DeadLetter}item: delayed, attempt 1, no failure\n", await DrainAsync(minutesLater: 70));

        async Task<string> DrainAsync(int minutesLater)
        {
            ManualTime time = new() { Epoch = files.WrittenAt.AddMinutes(minutesLater) };
            await using KeyValueStore store = await KeyValueStore.OpenAsync(Layout.Alone(files.PathOf("queue"), time: time));
            return await Billing.DrainQueueAsync(store);
        }
    }

    private static async Task<string> RestoreAsync(ReleasedFiles files, long revision)
    {
        await using KeyValueStore store = await files.RestoreAsync("encrypted", revision, Billing.BackupKey);
        return await Contents.DescribeWithLeasesAsync(store);
    }
}
