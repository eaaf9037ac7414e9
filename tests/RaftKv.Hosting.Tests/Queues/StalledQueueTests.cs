using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Time.Testing;
using RaftKv.Coordination;
using RaftKv.Hosting.Work;
using RaftKv.Operations;
using static RaftKv.Hosting.Tests.Queues.QueueReplicas;

namespace RaftKv.Hosting.Tests.Queues;

/// <summary>Ready items that make no progress are reported, with the cause.</summary>
public sealed class StalledQueueTests
{
    private static readonly TimeSpan Day = TimeSpan.FromDays(1);

    [Theory]
    [InlineData(false, "has ready items (24), but all handlers on this replica (16) have been busy")]
    [InlineData(true, "cannot use the store. Permission denied.")]
    public async Task The_health_check_gives_the_cause(bool isDenied, string text)
    {
        (FakeTimeProvider clock, TaskCompletionSource finish, int started) = (new(), new(), 0);
        using TemporaryFolder folder = new();
        await using KeyValueStore member = await TestHost.OpenStoreAsync();
        await EnqueueAsync(member, Enumerable.Range(0, 40));
        InterposedMember store = new(member)
        {
            Before = _ => isDenied
                ? throw new RaftKvException("Permission denied.", WriteOutcome.NotApplied) { Error = RaftKvError.AccessDenied }
                : Task.CompletedTask,
        };
        await using TestHost host = TestHost.Build(folder, [], builder =>
            new RaftKvBuilder(builder.Services.AddSingleton<IKeyValueStore>(store).AddSingleton<TimeProvider>(clock))
                .AddQueueHandler<int, Handler>(Name, TypeOf<int>(), new() { ConcurrencyMax = 16, TimeToLive = Day })
                .Services.AddSingleton(new Handler(() => Interlocked.Increment(ref started) > 0 ? finish.Task : Task.CompletedTask))
                .AddHealthChecks());
        await host.Host.StartAsync();
        await Until.True(() => isDenied || Volatile.Read(ref started) == 16, "all slots are busy");
        clock.Advance(TimeSpan.FromMinutes(3));

        try
        {
            await Until.True(
                async () =>
                {
                    // These steps let the status be read again. Within the limit of the wait, they stay below the threshold for hung handlers.
                    clock.Advance(clock.GetUtcNow() - clock.Start < TimeSpan.FromMinutes(14) ? TimeSpan.FromMilliseconds(200) : TimeSpan.Zero);
                    HealthReportEntry check =
                        (await host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync()).Entries.Single().Value;
                    return check.Status == HealthStatus.Degraded && check.Description!.Contains(text, StringComparison.Ordinal);
                },
                $"the health check reports '{text}'");
        }
        finally
        {
            finish.SetResult();
        }
    }

    [Fact]
    public void The_doctor_reports_hung_slots_and_one_command_restarts_them()
    {
        FakeTimeProvider time = new();
        SimulatedMember.Run(1, time, async member =>
        {
            List<int> attempts = [];
            JobAndQueueAdminHandler operations = await CreateOperationsAsync(member);
            await EnqueueAsync(member.Store, Enumerable.Range(0, 40));
            Start<int>(member.Store, new() { ConcurrencyMax = 16, TimeToLive = Day }, item =>
            {
                attempts.Add(item.Attempt);
                return attempts.Count <= 16 ? new TaskCompletionSource().Task : Task.CompletedTask;
            });
            await member.SettleAsync();
            Assert.Empty(await operations.FindStuckWorkAsync(default));

            time.Advance(TimeSpan.FromMinutes(3));

            Assert.Matches(
                "24 items waiting, .* 16 items are running.*queues retry-running work", $"{(await operations.FindStuckWorkAsync(default)).Single()}");
            WorkResponse response = await operations.RunAsync(new(JobAndQueueAdminHandler.RetryRunningOperation) { Name = Name }, default);
            Assert.StartsWith("Canceled 16 running attempts", response.Change!.Text, StringComparison.Ordinal);
            await UntilDrainedAsync(member);
            Assert.Equal(Enumerable.Repeat(1, 56), attempts);
        });
    }

    [Fact]
    public void The_doctor_reports_ready_items_that_the_consumers_do_not_take()
    {
        FakeTimeProvider time = new();
        SimulatedMember.Run(1, time, async member =>
        {
            (JobAndQueueAdminHandler operations, InterposedMember store) = (await CreateOperationsAsync(member), new(member.Store));
            Start<int>(store, new() { TimeToLive = Day }, static _ => Task.CompletedTask);
            await member.SettleAsync();
            store.Before = static call => call == "Transact" ? Interposed.NoLeader(call) : Task.CompletedTask;
            await EnqueueAsync(member.Store, [1]);

            time.Advance(TimeSpan.FromMinutes(3));

            Assert.Contains(
                "which its consumers do not take", (await operations.FindStuckWorkAsync(default)).Single().Text, StringComparison.Ordinal);
        });
    }

    [Fact]
    public void The_advice_for_an_application_with_its_own_prefix_names_that_prefix() => SimulatedMember.Run(async member =>
    {
        await member.Store.PutAsync("shop/jobs/cleanup/state", "not a job");

        JobAndQueueAdminHandler operations = new(member.Store, member.Store.TimeProvider, new WorkPrefix("shop/"));

        Assert.Matches("jobs remove cleanup.*--work-prefix shop/", Assert.Single(await operations.FindStuckWorkAsync(default)).NextStep);
    });

    [Fact, Long]
    public void A_page_of_large_items_is_bounded_and_the_listing_of_previews_is_complete() => SimulatedMember.Run(async member =>
    {
        JobAndQueueAdminHandler operations = await CreateOperationsAsync(member);
        for (int i = 0; i < 40; i++)
            await member.Store.Queues.EnqueueAsync(Name, new byte[1 << 20], Day);

        QueueItemPage page = await member.Store.Queues.ListItemsAsync(Name, QueueItemState.Delayed, limit: 1000);
        OperatorRequest request = new(JobAndQueueAdminHandler.ListQueueItemsOperation) { Name = Name, State = "delayed", Limit = 39 };
        QueueItemListing listing = await operations.ListItemsAsync(request, default);

        Assert.Equal((16, page.Items[^1].Id), (page.Items.Count, page.Next));
        Assert.Equal((39, listing.Items[^1].Id), (listing.Items.DistinctBy(static item => item.Id).Count(), listing.Next));
        Assert.All(
            listing.Items,
            static item => Assert.Equal(
                1024, System.Runtime.InteropServices.MemoryMarshal.TryGetArray(item.Value, out ArraySegment<byte> kept) ? kept.Array!.Length : 0));
    });

    private static async Task<JobAndQueueAdminHandler> CreateOperationsAsync(SimulatedMember member)
    {
        await member.Store.PutAsync($"raftkv/queues/{Name}", "");
        return new JobAndQueueAdminHandler(member.Store, member.Store.TimeProvider, WorkPrefix.Default);
    }

    internal sealed class Handler(Func<Task> work) : IQueueHandler<int>
    {
        public Task HandleAsync(QueueDelivery<int> delivery, CancellationToken cancellationToken) => work();
    }
}
