using RaftKv.Testing.Checkers;

namespace RaftKv.Testing.Histories;

/// <summary>The ordered events that clients, watches and members observed in a run. Each call is paired with its result.</summary>
internal sealed class History
{
    private readonly List<HistoryEvent> _events = [];
    private readonly List<HistoryCall> _calls = [];
    private readonly Dictionary<string, HistoryCall> _inFlightCallsByClient = [];
    private RevisionLog? _revisionLog;

    /// <summary>The events in order.</summary>
    public IReadOnlyList<HistoryEvent> Events => _events;

    /// <summary>The calls in the order in which they began.</summary>
    public IReadOnlyList<HistoryCall> Calls => _calls;

    /// <summary>The changes of each revision, as the watches delivered them. It is built once and shared by all checkers.</summary>
    internal RevisionLog RevisionLog => _revisionLog ??= new RevisionLog(this);

    /// <summary>Adds the next event.</summary>
    /// <exception cref="FormatException">
    /// A client starts a call while another of its calls is open, or gets a response without an open call.
    /// </exception>
    public void Add(HistoryEvent happened)
    {
        ArgumentNullException.ThrowIfNull(happened);
        _revisionLog = null;
        switch (happened)
        {
            case CallStarted started:
                HistoryCall call = new(started.Actor, started.Call, _events.Count);
                if (!_inFlightCallsByClient.TryAdd(started.Actor, call))
                    throw new FormatException($"Client {started.Actor} started a call while its previous call was still in flight.");
                _calls.Add(call);
                break;
            case CallAnswered responseEvent:
                HistoryCall completedCall = EndCall(responseEvent.Actor);
                (completedCall.Fate, completedCall.Answer, completedCall.Ended) = (CallFate.Answered, responseEvent.Answer, _events.Count);
                break;
            case CallFailed { MayHaveHappened: false } failureEvent:
                HistoryCall failedCall = EndCall(failureEvent.Actor);
                (failedCall.Fate, failedCall.Ended) = (CallFate.Failed, _events.Count);
                break;
            case CallFailed unknownOutcomeEvent:
                EndCall(unknownOutcomeEvent.Actor);
                break;
            case CallMisled misledEvent:
                HistoryCall originalCall = EndCall(misledEvent.Actor);
                _calls.Insert(
                    _calls.IndexOf(originalCall) + 1, new HistoryCall($"{originalCall.Client} again", originalCall.Call, originalCall.Started));
                break;
            default:
                break;
        }
        _events.Add(happened);
    }

    private HistoryCall EndCall(string client) =>
        _inFlightCallsByClient.Remove(client, out HistoryCall? call)
            ? call
            : throw new FormatException($"Client {client} received a response, but has no call in flight.");
}
