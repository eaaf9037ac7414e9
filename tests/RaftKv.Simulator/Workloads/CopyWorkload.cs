using System.Text.Json.Serialization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using RaftKv.Coordination;
using RaftKv.Hosting.Settings;
using RaftKv.Raft;
using RaftKv.Simulator.Application;
using RaftKv.Testing.Scenarios;
using RaftKv.Transactions;

namespace RaftKv.Simulator.Workloads;

/// <summary>Each replica has a view and live settings of one prefix. They must show only whole transactions, and end with the store's keys.</summary>
/// <remarks>Every transaction writes keys of its own, so a change that a copy has missed is never repaired by a later one.</remarks>
internal sealed partial class CopyWorkload(SimulatedApplication app) : FeatureWorkload
{
    // The share of the scenarios with the application's workloads.
    private const double Share = 0.2;

    private const string Prefix = "~copies/";

    private readonly List<Copy> _copies = [];
    private int _transactionCount;

    public static WorkloadKind Kind { get; } = new("copies", Draw, static (app, _) => new CopyWorkload(app));

    /// <inheritdoc cref="PrefixWorkload.AddTo"/>
    public static Scenario AddTo(Scenario scenario)
    {
        SplittableRandom random = new SplittableRandom(scenario.Seed).Fork("views and settings");
        if (!random.Chance(Share) || !StoreSimulation.HasFeatureWorkloads(scenario))
            return scenario;
        List<ScenarioStep> steps = [];
        Draw(new WorkloadPlan(Kind.Name, scenario, random, steps) { ClientPrefix = "copy" });
        return scenario.WithAdded(steps);
    }

    public override void Start(Replica replica)
    {
        IKeyValueStore store = IsolatedDecorator.Around(replica.DecoratedStore);
        PrefixView<int> view = PrefixView<int>.OpenInBackground(store, Prefix, NumberJson.Default.Int32, NullLogger.Instance);
        _copies.Add(new Copy("view", replica, () => view.UnavailableReason is null ? view.Current.Items.Keys : null, HasViewEnded));

        StoreConfigurationProvider settings = new();
        ServiceCollection services = new();
        OptionsBindingValidator validator = new(services, services.BuildServiceProvider(), settings, NullLogger.Instance);
        ValidatingSettingsPublisher publisher = new(settings, validator, new SettingsProblemReporter(null, NullLogger.Instance), NullLogger.Instance);
        LiveSettingsWatcher watcher = new(
            store, Prefix, publisher, new SettingsCatchUpTracker(null, Prefix), NullLogger.Instance, configuration: null, settings,
            appStarted: new CancellationToken(canceled: true));
        Task following = watcher.FollowAsync(CancellationToken.None);
        _copies.Add(new Copy("settings", replica, () => settings.GetChildKeys([], null), () => following.IsCompleted));

        bool HasViewEnded() => view.UnavailableReason is not (null or RaftKvException { Error: RaftKvError.NotOpen });
    }

    public override async Task ActAsync(string[] words, Replica replica, SplittableRandom random)
    {
        if (words is not ["change"])
            throw UnknownAction(words);
        for (int count = 0; count < 4; count++)
        {
            int added = ++_transactionCount, removed = random.Next(added);
            Replica writer = app.Pick(replica, random);
            await app.TryAsync(writer, async () => await writer.Store.TransactAsync(Transaction.Always(
                Operation.Put($"{Prefix}a{added}", "1"), Operation.Put($"{Prefix}b{added}", "1"),
                Operation.Delete($"{Prefix}a{removed}"), Operation.Delete($"{Prefix}b{removed}"))));
            await app.Workload.PauseAsync(random.Next(300_000));
        }
        if (app.Leader is { } leader && random.Chance(0.5))
            await app.TryAsync(leader, () => app.Workload.Calls.CompactAsync(leader.Node, Math.Max(1, leader.Store.Status.Revision)));
    }

    public override void Poll()
    {
        _copies.RemoveAll(static copy => !copy.Replica.IsAlive);
        foreach (Copy copy in _copies)
            app.Require(copy.ReadNames()?.Sum(static name => name[0] == 'a' ? 1 : -1) is null or 0, $"{copy} shows a part of a transaction.");
    }

    public override async Task FinishAsync()
    {
        // A transaction with an unknown outcome can still commit, so the keys are read again for each comparison.
        Copy? differing = null;
        for (long end = app.Now + (60 * Second); app.Now < end && !app.Workload.HasAnyMemberEverDiverged; await app.Workload.PauseAsync(Second))
        {
            HashSet<string> stored = [.. (await app.ReadAsync(Prefix)).Select(static pair => pair.KeyText[Prefix.Length..])];
            differing = _copies.Find(
                copy => copy.Replica.IsRunning && !copy.HasEnded() && (copy.ReadNames() is not { } names || !stored.SetEquals(names)));
            if (differing is null)
                return;
        }
        app.Fail($"{differing} differs from the store 60 s after the last fault.");
    }

    private static void Draw(WorkloadPlan plan)
    {
        plan.Enable();
        plan.Repeat(4 + plan.Random.Next(4), "change");
    }

    /// <param name="Kind">The feature.</param>
    /// <param name="Replica">Its process.</param>
    /// <param name="ReadNames">Lists its keys without the prefix, or returns null if it has no values.</param>
    /// <param name="HasEnded">Whether it has reported a permanent failure, such as a damaged page.</param>
    private sealed record Copy(string Kind, Replica Replica, Func<IEnumerable<string>?> ReadNames, Func<bool> HasEnded)
    {
        public override string ToString() => $"The copy in the {Kind} of member {Replica.Node.Id}";
    }

    [JsonSerializable(typeof(int))]
    private sealed partial class NumberJson : JsonSerializerContext;
}
