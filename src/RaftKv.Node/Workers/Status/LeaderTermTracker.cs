using System.Diagnostics.CodeAnalysis;
using RaftKv.Node.Threads;
using RaftKv.Raft;

namespace RaftKv.Node.Workers;

/// <summary>Derives the member's <see cref="LeaderTerm"/> from its published statuses, and cancels the term's token. Thread-safe.</summary>
internal sealed class LeaderTermTracker
{
    private readonly Lock _lock = new();
    private Term? _term;
    private LogIndex _lastIndexAtElection;
    private bool _hasAppliedEarlierTerms;

    // Created on demand, so that the end of a term needs no thread unless the application has asked for its token.
    private LeaderTerm? _current;
    private Action? _cancelCurrent;

    public void OnStatus(RaftNodeStatus status)
    {
        Term? term = status.IsWitness ? null : status.TermIfLeader;
        using Lock.Scope scope = _lock.EnterScope();
        if (term != _term)
        {
            _cancelCurrent?.Invoke();
            _cancelCurrent = null;
            _current = null;
            _term = term;
            // The commit index would not do: a new leader may not know yet that its predecessor's last entries are committed (Raft 5.4.2).
            _lastIndexAtElection = status.Raft.Last.Index;
        }
        _hasAppliedEarlierTerms = status.Applied >= _lastIndexAtElection;
    }

    /// <summary>Returns null unless the member leads and has applied all entries of earlier terms.</summary>
    [SuppressMessage("Reliability", "CA2000", Justification = "The source has no timer, and the application may use its token at any time.")]
    public LeaderTerm? FindCurrent(Scheduler scheduler)
    {
        using Lock.Scope scope = _lock.EnterScope();
        if (_current is null && _hasAppliedEarlierTerms && _term is { } term)
        {
            CancellationTokenSource lost = new();
            _current = new LeaderTerm(term, lost.Token);
            _cancelCurrent = () => scheduler.RunApplicationCode(ApplicationCodeKind.Continuation, () => UnhandledErrorReporter.RunEach(lost.Cancel));
        }
        return _current;
    }
}
