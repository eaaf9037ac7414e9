using RaftKv.Simulator.Application;
using RaftKv.Testing.Checkers;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.Stores;

namespace RaftKv.Simulator;

/// <summary>Finds the checkers that had nothing to judge in a set of runs. Those runs prove nothing about their properties.</summary>
public sealed class CheckerCensus
{
    // Found by reflection, so that a new checker must report its work too. LinearizableCalls reports for LinearizabilityChecker.
    private readonly HashSet<Type> _idleCheckers =
    [
        .. from anchor in new[] { typeof(Simulation), typeof(KeyValueWorkload), typeof(CheckerCensus) }
           from type in anchor.Assembly.GetTypes()
           where type.IsClass && !type.Name.StartsWith("LinearizabilityChecker", StringComparison.Ordinal)
           where type.Name.EndsWith("Checker", StringComparison.Ordinal) || type.IsAssignableTo(typeof(IHistoryChecker))
               || type.IsSubclassOf(typeof(FeatureWorkload)) || type == typeof(ErasureWorkload)
           select type,
    ];

    /// <summary>The names of the checkers that have judged nothing so far.</summary>
    public IReadOnlyList<string> IdleCheckers => [.. _idleCheckers.Select(static type => type.Name).Order(StringComparer.Ordinal)];

    /// <summary>Counts a run.</summary>
    public void Add(ScenarioResult result) => _idleCheckers.ExceptWith(result.ActiveCheckers);
}
