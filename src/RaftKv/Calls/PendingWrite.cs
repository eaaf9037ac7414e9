using RaftKv.Commands;
using RaftKv.Node.Limits;

namespace RaftKv.Calls;

/// <summary>Everything that one write holds, from its call until its result. Disposing of it frees all that. Pooled, and not thread-safe.</summary>
internal sealed class PendingWrite : IDisposable
{
    private static readonly FieldWriterPool _writerPool = new();

    private WriteQueues? _queues;
    private WriteSession? _session;
    private StoreCommand? _command;
    private FieldWriter? _writer;
    private ReadOnlyMemory<byte> _copy;

    public StoreCommand Command => _command ??= StoreProposer.DecodeCommand(_copy);

    // The decoded command is not kept, because the garbage collector must trace every object of a waiter.
    public LazyWriteKeys Keys => new(this, static owner =>
        CommandKeyLister.Of(((PendingWrite)owner)._command ?? StoreProposer.DecodeCommand(((PendingWrite)owner)._copy)));

    public CancellationToken Token { get; private set; }

    /// <summary>Whether the write ends a hold. It then needs no result, and only earlier writes to its keys can delay it.</summary>
    public bool IsRelease { get; private set; }

    /// <summary>Whether a remote caller has supplied <see cref="Stamp"/>. Otherwise a stamp is a slot of this store's session.</summary>
    public bool HasCallerStamp { get; private set; }

    public WriteDeduplicationStamp Stamp { get; set; }

    public long MeasuredBytes { get; private set; }

    public long ReservedBytes { get; set; }

    public bool LacksSpace { get; set; }

    public int RequiredFormat { get; set; }

    public AdmissionTicket? Ticket { get; set; }

    /// <summary>The deadline of the call, once it is admitted.</summary>
    public StoreCallDeadline Deadline => _queues!.Timeout.DeadlineOf(Ticket!);

    /// <summary>The place among the held writes. Dispose of it as soon as the node has the write.</summary>
    public HeldWriteQueue.Entry? Place { get; set; }

    /// <summary>The result of the last <see cref="Encode"/>. The node copies it on each proposal.</summary>
    public ReadOnlyMemory<byte> Payload { get; private set; }

    public static PendingWrite Rent(
        StoreCommand command, WriteQueues queues, WriteSession session, WriteDeduplicationStamp stamp, bool isRelease, CancellationToken token)
    {
        PendingWrite write = SharedObjectPool<PendingWrite>.Rent();
        (write._command, write._queues, write._session, write.IsRelease, write.Token) = (command, queues, session, isRelease, token);
        (write.Stamp, write.HasCallerStamp) = (stamp, stamp.SessionId != 0);
        return write;
    }

    public void Measure(in WriteDeduplicationStamp stamp = default)
    {
        (_writer ??= _writerPool.Rent()).Reset();
        CommandCodec.MeasureEncodedSize(Command, _writer, stamp);
        MeasuredBytes = _writer.Length;
    }

    public ReadOnlyMemory<byte> Encode(in WriteDeduplicationStamp stamp = default)
    {
        Measure(stamp);
        return Payload = CommandCodec.Encode(Command, _writer!, stamp);
    }

    /// <summary>Keeps only the encoded command, because the caller may reuse its buffers as soon as its call has returned.</summary>
    public void DetachFromCaller()
    {
        // A lease's command has no buffers, and its encoding lacks some of its properties.
        if (!_copy.IsEmpty || _command is GrantLeaseCommand or RevokeLeaseCommand)
            return;
        _copy = Payload.IsEmpty ? Encode() : Payload;
        _command!.OnCompleted();
        (_command, _writer) = (null, null);
    }

    /// <summary>Removes the stamp, and frees its slot.</summary>
    public void ReleaseStamp(bool hasResult)
    {
        if (Stamp.SessionId != 0 && !HasCallerStamp)
            _session!.ReleaseSlot(Stamp, hasResult);
        Stamp = default;
    }

    public void Dispose()
    {
        _command?.OnCompleted();
        if (_writer is not null)
            _writerPool.Return(_writer);
        _queues!.ReleaseMemory(ReservedBytes);
        ReleaseStamp(hasResult: false);
        Place?.Dispose();
        Ticket?.Dispose();
        (_queues, _session, _command, _writer, Ticket, Place) = (null, null, null, null, null, null);
        (_copy, Payload, ReservedBytes, LacksSpace, Token) = (default, default, 0, false, default);
        SharedObjectPool<PendingWrite>.Return(this);
    }
}
