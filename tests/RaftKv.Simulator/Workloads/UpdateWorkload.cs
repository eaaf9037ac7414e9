using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using RaftKv.Raft;
using RaftKv.Simulator.Application;
using RaftKv.Testing.World;

namespace RaftKv.Simulator.Workloads;

/// <summary>Concurrent callers on several replicas append their own letter to one value with <c>UpdateAsync</c>. Some functions throw.</summary>
/// <remarks>
/// The final value is the order of all commits. Every result, and every value for which a caller received its function's exception, must be a prefix
/// of it.
/// </remarks>
internal sealed class UpdateWorkload(SimulatedApplication app) : FeatureWorkload
{
    private const string Prefix = "~updates/";
    private const string Letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
    private const int CallsPerCaller = 9;

    private static readonly JsonTypeInfo<string> StringType = JsonSerializerOptions.Default.GetTypeInfo<string>();

    private readonly List<(string Key, string Value)> _observed = [];
    private readonly List<(string Key, char Letter)> _notApplied = [];
    private int _bursts;

    public static void Draw(WorkloadPlan plan)
    {
        plan.Enable();
        plan.Repeat(1 + plan.Random.Next(2), "burst");
    }

    public override Task ActAsync(string[] words, Replica replica, SplittableRandom random)
    {
        if (words is not ["burst"])
            throw UnknownAction(words);
        string key = $"{Prefix}{++_bursts}";
        return Task.WhenAll(Letters.Chunk(CallsPerCaller).Select(async letters =>
        {
            Replica caller = app.Pick(replica, random);
            foreach (char letter in letters)
            {
                if (!await app.TryAsync(caller, () => AppendAsync(caller, key, letter, throws: random.Chance(0.15))))
                    return;
            }
        }));
    }

    public override async Task FinishAsync()
    {
        (string Key, string Value)[] observed = [.. _observed];
        Dictionary<string, string> final = [];
        foreach (KeyValue pair in await app.ReadAsync(Prefix))
        {
            string value = final[pair.KeyText] = pair.ValueText.Trim('"');
            app.Require(value.Distinct().Count() == value.Length, $"An update of {pair.KeyText} was applied twice: '{value}'.");
            app.Require(pair.Version == value.Length, $"{pair.KeyText} has {pair.Version} versions for the updates '{value}'.");
        }
        foreach ((string key, string value) in observed)
        {
            app.Require(
                FinalValue(key).StartsWith(value, StringComparison.Ordinal), $"A caller saw '{value}' in {key}, which ends as '{FinalValue(key)}'.");
        }
        foreach ((string key, char letter) in _notApplied)
            app.Require(!FinalValue(key).Contains(letter, StringComparison.Ordinal), $"The update '{letter}' of {key} was reported as not applied.");

        string FinalValue(string key) => final.GetValueOrDefault(key, "");
    }

    private async Task AppendAsync(Replica replica, string key, char letter, bool throws)
    {
        try
        {
            string? result = await replica.DecoratedStore.UpdateAsync(
                key, StringType, old => throws ? throw new FormatException(old ?? "") : old + letter);
            app.Require(result![^1] == letter, $"The update '{letter}' of {key} returned another caller's result, '{result}'.");
            _observed.Add((key, result));
            app.MarkExercised(ExercisedFeature.OptimisticUpdates);
        }
        catch (FormatException rejected) when (throws)
        {
            _observed.Add((key, rejected.Message));
        }
        catch (RaftKvException failure) when (failure.Outcome == WriteOutcome.NotApplied)
        {
            _notApplied.Add((key, letter));
            throw;
        }
    }
}
