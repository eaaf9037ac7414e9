using System.Globalization;
using RaftKv.Integrations.Tests.Support;

namespace RaftKv.Integrations.Tests;

/// <summary>Source: docs/using/integrations.md. Its examples run from the built packages, in three processes.</summary>
[Long]
public sealed class ExampleTests : IDisposable
{
    private const int Grains = 12;

    // Adds a grain with a reminder, which saves only when it ticks or is deactivated, and shortens Orleans' timers.
    private const string Alarms = """
        using Orleans.Configuration;

        public interface IAlarm : IGrainWithStringKey
        {
            Task SetAsync();
            Task<string> ReadAsync();
            Task MarkAsync();
        }

        [GenerateSerializer]
        public class AlarmState
        {
            [Id(0)] public int Marks { get; set; }
            [Id(1)] public int Ticks { get; set; }
            [Id(2)] public string TickedOn { get; set; }
        }

        public class Alarm([PersistentState("alarm")] IPersistentState<AlarmState> alarm, ILocalSiloDetails silo) : Grain, IAlarm, IRemindable
        {
            public Task SetAsync() => this.RegisterOrUpdateReminder("tick", TimeSpan.Zero, TimeSpan.FromSeconds(1));

            public Task<string> ReadAsync() => Task.FromResult($"{alarm.State.Ticks} {alarm.State.TickedOn} {alarm.State.Marks}");

            public async Task MarkAsync() => alarm.State.Marks++;

            public Task ReceiveReminder(string name, TickStatus status)
            {
                (alarm.State.Ticks, alarm.State.TickedOn) = (alarm.State.Ticks + 1, silo.Name);
                return alarm.WriteStateAsync();
            }

            public override Task OnDeactivateAsync(DeactivationReason reason, CancellationToken token) => alarm.WriteStateAsync();
        }

        public partial class Probe
        {
            partial void Add(IServiceCollection services) => services
                .Configure<ReminderOptions>(options => options.MinimumReminderPeriod = TimeSpan.FromSeconds(1))
                .Configure<ClusterMembershipOptions>(options => options.ProbeTimeout = TimeSpan.FromSeconds(2));

            partial void Map(IApplicationBuilder app)
            {
                IAlarm Alarm(HttpContext http) => app.ApplicationServices.GetService<IGrainFactory>().GetGrain<IAlarm>(http.Request.Path.Value);
                app.Map("/set", one => one.Run(http => Alarm(http).SetAsync()));
                app.Map("/mark", one => one.Run(http => Alarm(http).MarkAsync()));
                app.Map("/alarm", one => one.Run(async http => await http.Response.WriteAsync(await Alarm(http).ReadAsync())));
                app.Map("/silos", one => one.Run(async http => await http.Response.WriteAsync(string.Join(
                    ",",
                    (await app.ApplicationServices.GetService<IMembershipTable>().ReadAllAsync()).Members
                        .Select(row => $"{row.Item1.SiloName} {row.Item1.Status}").Order()))));
            }
        }
        """;

    private readonly ExampleReplicas _replicas = new();
    private readonly int[] _counts = new int[Grains];
    private readonly int[] _failures = new int[Grains];

    public void Dispose() => _replicas.Dispose();

    [Slow]
    [Fact(Timeout = 900_000)]
    public async Task A_removal_on_one_replica_reloads_the_entry_on_all()
    {
        await _replicas.BuildAsync("Invalidate caches", "RaftKv.FusionCache");
        await _replicas.StartAsync(0, 1, 2);
        string?[] before = await ReadAllAsync();
        Assert.Equal(3, before.OfType<string>().Distinct().Count());
        await Until.True(async () => Enumerable.SequenceEqual(before, before = await ReadAllAsync()), "all replicas serve their copies");

        Assert.NotNull(await _replicas.SendAsync(0, HttpMethod.Delete, "tea"));

        await Until.True(async () => (await ReadAllAsync()).OfType<string>().Except(before).Count() == 3, "all replicas have loaded the entry again");

        Task<string?[]> ReadAllAsync() => Task.WhenAll(Enumerable.Range(0, 3).Select(replica => _replicas.SendAsync(replica, HttpMethod.Get, "tea")));
    }

    [Slow]
    [Fact(Timeout = 900_000)]
    public async Task Grains_and_reminders_survive_a_killed_silo_a_rolling_restart_and_a_full_restart()
    {
        await _replicas.BuildAsync("Run Orleans", "RaftKv.Orleans", Alarms);
        await _replicas.StartAsync(0, 1, 2);
        await PollAsync(async () => await SilosAsync(0) == "silo-0 Active,silo-1 Active,silo-2 Active", "all silos are active");
        await Task.WhenAll(Enumerable.Range(0, Grains).Select(grain => SendUntilServedAsync(grain % 3, $"set/{grain}")));
        await CountAsync(0, 1, 2);
        (int Ticks, string Silo)[] alarms = await TickAsync(0, new (int, string)[Grains]);
        int victim = int.Parse(alarms[0].Silo[^1..], CultureInfo.InvariantCulture);
        int survivor = (victim + 1) % 3;

        _replicas.Kill(victim);

        await PollAsync(async () => (await SilosAsync(survivor)).Contains($"silo-{victim} Dead", StringComparison.Ordinal), "it is declared dead");
        await CountAsync(survivor);
        alarms = await TickAsync(survivor, alarms);
        Assert.DoesNotContain(alarms, alarm => alarm.Silo == $"silo-{victim}");
        await _replicas.StartAsync(victim);

        for (int replica = 0; replica < 3; replica++)
        {
            Task restart = RestartAsync(replica);
            await PollAsync(
                async () =>
                {
                    await CountAsync((replica + 1) % 3);
                    return restart.IsCompleted;
                },
                $"silo {replica} has restarted under load");
            await restart;
        }
        alarms = await TickAsync(0, alarms);

        // These grains have no reminder, so only their deactivation saves the mark.
        await Task.WhenAll(Enumerable.Range(0, 3).Select(replica => SendUntilServedAsync(replica, $"mark/quiet-{replica}")));
        await RestartAsync(0, 1, 2);
        await CountAsync(0, 1, 2);
        await TickAsync(0, alarms);
        for (int replica = 0; replica < 3; replica++)
            Assert.Equal("0  1", await SendUntilServedAsync(0, $"alarm/quiet-{replica}"));
    }

    // Polls slowly, so that the requests leave CPU time for three silos.
    private static async Task PollAsync(Func<Task<bool>> condition, string what)
    {
        using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(200), TimeProvider.System);
        await Until.True(async () => await condition() || !await timer.WaitForNextTickAsync(), what);
    }

    private async Task RestartAsync(params int[] replicas)
    {
        await _replicas.StopAsync(replicas);
        await _replicas.StartAsync(replicas);
    }

    private Task<string> SilosAsync(int replica) => SendUntilServedAsync(replica, "silos");

    // Each acknowledged increment must be there. One that failed may be there too, or arrive in a later round: Orleans may forward it.
    private Task CountAsync(params int[] replicas) => Task.WhenAll(Enumerable.Range(0, Grains).Select(async grain =>
    {
        int count = int.Parse(await SendUntilServedAsync(replicas[grain % replicas.Length], $"{grain}", grain), CultureInfo.InvariantCulture);
        Assert.InRange(count, _counts[grain] + 1, _counts[grain] + 1 + _failures[grain]);
        _failures[grain] -= count - _counts[grain] - 1;
        _counts[grain] = count;
    }));

    // Waits until each reminder has ticked twice more, on top of the ticks that were saved before.
    private Task<(int Ticks, string Silo)[]> TickAsync(int replica, (int Ticks, string Silo)[] before) =>
        Task.WhenAll(Enumerable.Range(0, Grains).Select(async grain =>
        {
            (int Ticks, string Silo) first = await ReadAsync(), last = first;
            Assert.InRange(first.Ticks, before[grain].Ticks, int.MaxValue);
            await PollAsync(async () => (last = await ReadAsync()).Ticks >= first.Ticks + 2, $"reminder {grain} has ticked");
            return last;

            async Task<(int, string)> ReadAsync()
            {
                string[] parts = (await SendUntilServedAsync(replica, $"alarm/{grain}")).Split(' ');
                return (int.Parse(parts[0], CultureInfo.InvariantCulture), parts[1]);
            }
        }));

    private async Task<string> SendUntilServedAsync(int replica, string path, int? counter = null)
    {
        string? response = null;
        await PollAsync(
            async () =>
            {
                response = await _replicas.SendAsync(replica, HttpMethod.Post, path);
                if (response is null && counter is { } grain)
                    _failures[grain]++;
                return response is not null;
            },
            $"replica {replica} serves {path}");
        return response!;
    }
}
