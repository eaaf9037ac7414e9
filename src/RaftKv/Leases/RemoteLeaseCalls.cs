namespace RaftKv.Leases;

/// <summary>Requests that another member forwarded in one datagram. They get one response.</summary>
internal sealed class RemoteLeaseCalls
{
    private readonly LeaseAnswer[] _answers;
    private readonly Action<IReadOnlyList<LeaseAnswer>> _reply;
    private int _open;

    public RemoteLeaseCalls(List<(long Id, bool KeepsAlive)> asked, Action<IReadOnlyList<LeaseAnswer>> reply)
    {
        _answers = new LeaseAnswer[asked.Count];
        _open = asked.Count;
        _reply = reply;
        Calls = [.. asked.Select((question, place) => new Call(this, place, question.Id, question.KeepsAlive))];
    }

    public IReadOnlyList<LeaseCall> Calls { get; }

    /// <summary>Whether the sender has repeated the requests or given up.</summary>
    public bool IsOver { get; set; }

    private void End(int place, in LeaseAnswer answer)
    {
        _answers[place] = answer;
        if (Interlocked.Decrement(ref _open) == 0)
            _reply(_answers);
    }

    private sealed class Call(RemoteLeaseCalls all, int place, long id, bool keepsAlive) : LeaseCall(id, keepsAlive)
    {
        public override bool IsOver => all.IsOver;

        public override void End(in LeaseAnswer answer) => all.End(place, answer);
    }
}
