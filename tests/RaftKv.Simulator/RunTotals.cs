using System.Globalization;
using RaftKv.Testing.Scenarios;

namespace RaftKv.Simulator;

/// <summary>Sums over all seeds, and how fast they ran.</summary>
internal sealed class RunTotals
{
    private readonly long _start = TimeProvider.System.GetTimestamp();
    private long _runs;
    private long _actions;
    private long _commands;
    private long _readShortcuts;
    private long _runsWithReadShortcuts;
    private long _durabilityReports;
    private long _runsWithDurabilityReports;
    private long _simulatedMicros;

    /// <summary>Runs whose checks gave up.</summary>
    public long Undecided { get; private set; }

    /// <summary>Whether so many did that the rest proves little.</summary>
    public bool HasTooManyUndecided => Undecided > 1 + (_runs / Simulation.RunsPerUndecided);

    public void Add(ScenarioResult result)
    {
        _runs++;
        Undecided += result.IsUndecided ? 1 : 0;
        _actions += result.Actions;
        _commands += result.Commands;
        _readShortcuts += result.ReadShortcuts;
        _runsWithReadShortcuts += result.ReadShortcuts > 0 ? 1 : 0;
        _durabilityReports += result.DurabilityReports;
        _runsWithDurabilityReports += result.DurabilityReports > 0 ? 1 : 0;
        _simulatedMicros += result.SimulatedMicros;
    }

    public override string ToString()
    {
        double wallSeconds = TimeProvider.System.GetElapsedTime(_start).TotalSeconds;
        double simulated = _simulatedMicros / 1e6;
        return string.Create(CultureInfo.InvariantCulture,
            $"{_runs} runs, {simulated:F0} s simulated in {wallSeconds:F1} s ({simulated / wallSeconds:F0} to 1), {_actions} actions, "
            + $"{_commands} commands, {_readShortcuts} follower reads without a round in {_runsWithReadShortcuts} runs, "
            + $"{_durabilityReports} durability reports in {_runsWithDurabilityReports} runs, {Undecided} undecided");
    }
}
