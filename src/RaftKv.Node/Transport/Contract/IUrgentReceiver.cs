using RaftKv.Raft.Messages;

namespace RaftKv.Node.Transport;

/// <summary>Receives the messages of urgent connections. Called concurrently.</summary>
internal interface IUrgentReceiver
{
    /// <summary>Receives copies of messages that the main connection also carries. It never waits, and may drop them.</summary>
    void ReceiveUrgentCopies(IReadOnlyList<Message> messages);
}
