using System.Buffers;
using RaftKv.Commands;
using RaftKv.Transactions;

namespace RaftKv.Machine;

/// <summary>The last write in one slot of a session, and its response.</summary>
internal struct SessionSlot
{
    /// <summary>Larger responses are not kept. A retry then learns only that the write was applied, and its <see cref="WriteEffect"/>.</summary>
    public const int ResponseBytesMax = 1024;

    private const byte PutKind = 0;
    private const byte ResponseKind = 1;
    private const byte DroppedKind = 2;
    private const byte RefusedKind = 3;
    private const byte DroppedChangedKind = 4;
    private const byte DroppedUnchangedKind = 5;

    private byte _kind;

    // The kind to use if the response is dropped, which is decided before the slot is stored.
    private byte _kindIfDropped;

    // The revision. It is the whole response of a plain put, the most common write.
    private long _revision;
    private ReadOnlyMemory<byte> _response;

    /// <summary>The write's sequence number, or 0 if the slot is unused.</summary>
    public long Sequence { get; private set; }

    /// <summary>The size of the kept response. It is 0 for a plain put.</summary>
    public readonly int ResponseBytes => _response.Length;

    public static SessionSlot Of(long sequence, in StoreResult result, WriteEffect effect = WriteEffect.Unknown)
    {
        byte kindIfDropped = effect switch { WriteEffect.Changed => DroppedChangedKind, WriteEffect.Unchanged => DroppedUnchangedKind, _ =>
            DroppedKind };
        SessionSlot slot = new() { Sequence = sequence, _revision = result.Revision, _kindIfDropped = kindIfDropped };
        if (result.IsLarge)
            return slot.WithoutResponse();
        if (result.IsPlainPut || result is { Status: StoreStatus.Applied, Operation: PutResult { Previous: null } })
            return slot;
        slot._response = ResultCodec.Write(result);
        slot._kind = result.Status is StoreStatus.Applied or StoreStatus.AppliedUnanswered ? ResponseKind : RefusedKind;
        return slot._response.Length > ResponseBytesMax ? slot.WithoutResponse() : slot;
    }

    /// <summary>Drops the response, and keeps only that the write was applied. A rejection is small, and is always kept.</summary>
    public readonly SessionSlot WithoutResponse() =>
        _kind == RefusedKind
            ? this
            : new SessionSlot { Sequence = Sequence, _revision = _revision, _kind = _kindIfDropped, _kindIfDropped = _kindIfDropped };

    /// <summary>Returns the slot without its response if that contains a key or a value, and otherwise null.</summary>
    /// <remarks>The effect is derived from the response, because a slot that was loaded from the store no longer knows it.</remarks>
    public readonly SessionSlot? WithoutPairs()
    {
        if (_kind != ResponseKind || ToResult(0) is not { Operation: { } response } result || !HasPairs(response))
            return null;
        return Of(Sequence, result, DroppedValues.HasChanged(response) ? WriteEffect.Changed : WriteEffect.Unchanged).WithoutResponse();
    }

    /// <summary>The result to return for a retry of the write.</summary>
    /// <param name="compactedRevision">The oldest revision that can be read now.</param>
    public readonly StoreResult ToResult(long compactedRevision)
    {
        if (_kind is ResponseKind or RefusedKind)
        {
            Invariant.Check(ResultCodec.TryRead(_response, out StoreResult stored) == OperationStatus.Done);
            return stored;
        }
        return new StoreResult
        {
            Status = _kind == PutKind ? StoreStatus.Applied : StoreStatus.AppliedUnanswered,
            Revision = _revision,
            CompactedRevision = compactedRevision,
            IsPlainPut = _kind == PutKind,
            Number = (long)(_kind switch
            {
                DroppedChangedKind => WriteEffect.Changed,
                DroppedUnchangedKind => WriteEffect.Unchanged,
                _ => WriteEffect.Unknown,
            }),
        };
    }

    public readonly void Write(FieldWriter writer)
    {
        writer.Varint(Sequence);
        if (Sequence == 0)
            return;
        writer.Byte(_kind);
        if (_kind is ResponseKind or RefusedKind)
            writer.Bytes(_response.Span);
        else
            writer.Varint(_revision);
    }

    public static SessionSlot Read(ref FieldReader reader)
    {
        SessionSlot slot = new() { Sequence = reader.Varint(long.MaxValue) };
        if (slot.Sequence == 0)
            return slot;
        slot._kind = reader.Byte();
        if (slot._kind is ResponseKind or RefusedKind)
            slot._response = reader.Bytes();
        else
            slot._revision = reader.Varint(long.MaxValue);
        return slot;
    }

    private static bool HasPairs(OperationResult response) =>
        response is PutResult { Previous: not null } or DeleteResult { Previous.Count: > 0 } or RangeResult { Items.Count: > 0 }
        || (response is TransactionResult nested && nested.Results.Any(HasPairs));
}
