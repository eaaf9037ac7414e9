using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Hosting.Jobs;

namespace RaftKv.Released.Tests;

/// <summary>Due dates, pauses and requested runs of an earlier release keep their meaning.</summary>
public sealed class ReleasedReminderTests
{
    [Long]
    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithPauses), MemberType = typeof(ReleasedFiles))]
    public async Task A_queue_keeps_its_pause_and_the_dates_and_IDs_of_its_items(string release)
    {
        using ReleasedFiles files = new(release, "dated");
        await using (KeyValueStore store = await OpenAsync(hoursLater: 23))
        {
            Assert.Equal(files.Seen("dated"), await Reminders.DescribeQueueAsync(store));
            Assert.Empty(await Reminders.DrainQueueAsync(store));

            await store.Queues.ResumeAsync(Reminders.Queue);
            Assert.Equal(["ready"], await Reminders.DrainQueueAsync(store));
            Assert.True(await store.Queues.CancelAsync(Reminders.Queue, (await Reminders.ListDelayedAsync(store))[1].Id));
        }

        await using KeyValueStore later = await OpenAsync(hoursLater: 71);
        Assert.Equal(["day 1"], await Reminders.DrainQueueAsync(later));
        Assert.Equal("day 3", Assert.Single(await Reminders.ListDelayedAsync(later)).ValueText);

        Task<KeyValueStore> OpenAsync(int hoursLater) =>
            KeyValueStore.OpenAsync(Layout.Alone(files.PathOf("dated"), time: new ManualTime { Epoch = files.WrittenAt.AddHours(hoursLater) }));
    }

    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithPauses), MemberType = typeof(ReleasedFiles))]
    public async Task A_job_stays_paused_and_completes_its_requested_run_once_it_is_resumed(string release)
    {
        using ReleasedFiles files = new(release, "paused");
        ShiftedClock time = new(files.WrittenAt.AddMinutes(10));
        HostApplicationBuilder builder = new(new HostApplicationBuilderSettings { DisableDefaults = true });
        builder.Services.AddSingleton<TimeProvider>(time);
        Reminders.AddTo(builder, files.PathOf("paused"));
        using IHost host = builder.Build();
        await host.StartAsync();
        KeyValueStore store = host.Services.GetRequiredService<KeyValueStore>();
        JobAdministrator jobs = new(store, time);
        string dueTime = (await store.GetAsync("started"))!.ValueText;

        JobStatus job = Assert.Single((await jobs.ListAsync(null, default)).Jobs);
        Assert.Equal((true, true, null), (job.IsPaused, job.IsRunRequested, job.LastRun));

        await jobs.ResumeAsync(Reminders.Job, default);
        await Until.True(async () => (await jobs.ListAsync(null, default)).Jobs is [{ IsRunRequested: false }], "the requested run is completed");
        KeyValue digest = Assert.Single((await store.RangeAsync(KeyRange.Prefix("digests/"))).Items);
        Assert.Equal(($"digests/{dueTime}", 1L), (digest.KeyText, digest.Version));
        await host.StopAsync();
    }
}
