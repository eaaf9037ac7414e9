using RaftKv.Testing.Histories;

namespace RaftKv.Testing.Checkers;

/// <summary>
/// A model of the key-value store without revisions: put, delete, get, range, and transactions with conditions on values. <see cref="RevisionOrder"/>
/// checks the revisions.
/// </summary>
internal sealed class StoreModel : SequentialModel<StoreModelState, StoreCall, StoreAnswer>
{
    private readonly List<string> _keys;

    /// <summary>Creates the model for a history. A range covers only the keys that the history's calls mention.</summary>
    public StoreModel(IEnumerable<StoreCall> calls)
    {
        ArgumentNullException.ThrowIfNull(calls);
        SortedSet<string> keys = new(StringComparer.Ordinal);
        foreach (StoreCall call in calls)
        {
            keys.UnionWith(call.Guards.Select(guard => guard.Key));
            keys.UnionWith(call.Steps.Where(step => step.Kind != StoreStepKind.Range).Select(step => step.Key));
        }
        _keys = [.. keys];
    }

    /// <inheritdoc/>
    public override StoreModelState Initial => StoreModelState.Empty;

    /// <inheritdoc/>
    public override IEnumerable<string> Parts(StoreCall call)
    {
        ArgumentNullException.ThrowIfNull(call);
        return call.Guards.Select(guard => guard.Key)
            .Concat(call.Steps.SelectMany(step => step.Kind == StoreStepKind.Range ? _keys.Where(step.Covers) : [step.Key]));
    }

    /// <inheritdoc/>
    public override bool IsReadOnly(StoreCall call)
    {
        ArgumentNullException.ThrowIfNull(call);
        return call.IsReadOnly;
    }

    /// <inheritdoc/>
    public override bool Agrees(StoreAnswer correct, StoreAnswer seen)
    {
        ArgumentNullException.ThrowIfNull(correct);
        return correct.Agrees(seen);
    }

    /// <inheritdoc/>
    public override StoreModelState Apply(StoreModelState state, StoreCall call, out StoreAnswer answer)
    {
        ArgumentNullException.ThrowIfNull(state);
        ArgumentNullException.ThrowIfNull(call);
        StoreModelState currentState = state;
        bool guardsPass = true;
        foreach (StoreGuard guard in call.Guards)
            guardsPass &= state[guard.Key] == guard.Value;
        IReadOnlyList<StoreStep> steps = guardsPass ? call.Then : call.Else;
        string[] results = steps.Count == 0 ? [] : new string[steps.Count];
        for (int i = 0; i < results.Length; i++)
            results[i] = ApplyStep(steps[i], ref currentState);
        answer = new StoreAnswer(0, guardsPass, results);
        return currentState;
    }

    private static string ApplyStep(StoreStep step, ref StoreModelState currentState)
    {
        StoreModelState stateBefore = currentState;
        switch (step.Kind)
        {
            case StoreStepKind.Put:
                currentState = stateBefore.With(step.Key, step.Text);
                return ".";
            case StoreStepKind.Delete:
                currentState = stateBefore.With(step.Key, null);
                return stateBefore[step.Key] is null ? "0" : "1";
            case StoreStepKind.Get:
                return StoreAnswer.Value(stateBefore[step.Key]);
            default:
                return StoreAnswer.Pairs(stateBefore.Pairs.Where(pair => step.Covers(pair.Key)));
        }
    }
}
