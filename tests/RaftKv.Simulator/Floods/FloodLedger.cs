using RaftKv.Simulator.Application;

namespace RaftKv.Simulator.Floods;

/// <summary>Records the calls of all floods, and checks what must hold under any fault.</summary>
internal sealed class FloodLedger
{
    private readonly SimulatedApplication _app;
    private readonly List<FloodCall> _calls = [];

    public FloodLedger(SimulatedApplication app)
    {
        _app = app;
        app.Cluster.OnProposing += command => FloodValue.FindIds(command.Span).ForEach(RecordProposal);
    }

    /// <summary>The calls, indexed by their IDs.</summary>
    public IReadOnlyList<FloodCall> Calls => _calls;

    public FloodCall Begin(Flood flood, Replica caller)
    {
        _calls.Add(new FloodCall(_calls.Count, flood, caller));
        return _calls[^1];
    }

    /// <summary>Compares the reported outcomes with the final state.</summary>
    /// <param name="storedIds">A call's ID for each time that the call was applied.</param>
    public void CheckOutcomes(IEnumerable<int> storedIds)
    {
        Dictionary<int, int> counts = new(storedIds.CountBy(static id => id));
        _app.Require(!counts.ContainsKey(FloodValue.InvalidId), "A write has stored what its caller put into the buffer after the call.");
        foreach (FloodCall call in _calls.Where(static call => !call.Flood.IsRead))
        {
            int count = counts.GetValueOrDefault(call.Id);
            bool mustExist = call is { Outcome: WriteOutcome.Applied, Flood.Kind: not FloodKind.LeasedPut };
            if (count > (call.Outcome == WriteOutcome.NotApplied ? 0 : 1) || (count == 0 && mustExist))
                _app.Fail($"{call} was reported as {call.Outcome}, but was applied {count} times. {call.Failure?.Message}");
        }
    }

    private void RecordProposal(int id)
    {
        if (_calls.ElementAtOrDefault(id) is not { IsProposed: false } call)
            return;
        call.IsProposed = true;
        // A remote call has been sent once it has left the client.
        if (call is { Outcome: not null, Flood.IsRemote: false })
            _app.Fail($"{call} was first proposed after it had {(call.IsCanceled ? "been canceled" : "failed")}.");
        if (call.IsReleased)
            _app.Fail($"{call} was first proposed after its caller's later release or revocation had completed.");
    }
}
