using System.Buffers;
using RaftKv.Commands;
using RaftKv.Transactions;

namespace RaftKv.Machine;

/// <summary>The last write in one slot of a session, and its response.</summary>
internal struct SessionSlot
{
    /// <summary>Larger responses are not kept. A retry then learns only that the write was applied, and its <see cref="WriteEffect"/>.</summary>
    public const int CachedResponseBytesMax = 1024;

    private const byte PlainPutKind = 0;
    private const byte CachedResponseKind = 1;
    private const byte UncachedEffectUnknownKind = 2;
    private const byte RejectedKind = 3;
    private const byte UncachedKeysChangedKind = 4;
    private const byte UncachedKeysUnchangedKind = 5;

    private byte _resultKind;

    // The kind to use if the response is dropped, which is decided before the slot is stored.
    private byte _kindIfResponseDropped;

    // The revision. It is the whole response of a plain put, the most common write.
    private long _revision;
    private ReadOnlyMemory<byte> _encodedResponse;

    /// <summary>The write's sequence number, or 0 if the slot is unused.</summary>
    public long Sequence { get; private set; }

    /// <summary>The size of the kept response. It is 0 for a plain put.</summary>
    public readonly int CachedResponseBytes => _encodedResponse.Length;

    public static SessionSlot Of(long sequence, in StoreResult result, WriteEffect effect = WriteEffect.Unknown)
    {
        byte kindWithoutResponse = effect switch { WriteEffect.Changed => UncachedKeysChangedKind, WriteEffect.Unchanged =>
            UncachedKeysUnchangedKind, _ =>
            UncachedEffectUnknownKind };
        SessionSlot slot = new() { Sequence = sequence, _revision = result.Revision, _kindIfResponseDropped = kindWithoutResponse };
        if (result.IsTooLargeForSession)
            return slot.WithoutResponse();
        if (result.IsPlainPut || result is { Status: StoreCommandStatus.Applied, Operation: PutResult { Previous: null } })
            return slot;
        slot._encodedResponse = ResultCodec.Encode(result);
        slot._resultKind = result.Status is StoreCommandStatus.Applied or StoreCommandStatus.AppliedWithoutResponse
            ? CachedResponseKind
            : RejectedKind;
        return slot._encodedResponse.Length > CachedResponseBytesMax ? slot.WithoutResponse() : slot;
    }

    /// <summary>Drops the response, and keeps only that the write was applied. A rejection is small, and is always kept.</summary>
    public readonly SessionSlot WithoutResponse() =>
        _resultKind == RejectedKind
            ? this
            : new SessionSlot
            {
                Sequence = Sequence,
                _revision = _revision,
                _resultKind = _kindIfResponseDropped,
                _kindIfResponseDropped = _kindIfResponseDropped,
            };

    /// <summary>Returns the slot without its response if that contains a key or a value, and otherwise null.</summary>
    /// <remarks>The effect is derived from the response, because a slot that was loaded from the store no longer knows it.</remarks>
    public readonly SessionSlot? WithoutKeyValueResponse()
    {
        if (_resultKind != CachedResponseKind || ToResult(0) is not { Operation: { } response } result || !ContainsKeyValues(response))
            return null;
        return Of(Sequence, result, DroppedValueDetector.HasChangedKeys(response) ? WriteEffect.Changed : WriteEffect.Unchanged).WithoutResponse();
    }

    /// <summary>The result to return for a retry of the write.</summary>
    /// <param name="compactedRevision">The oldest revision that can be read now.</param>
    public readonly StoreResult ToResult(long compactedRevision)
    {
        if (_resultKind is CachedResponseKind or RejectedKind)
        {
            Invariant.Check(ResultCodec.TryDecode(_encodedResponse, out StoreResult storedResult) == OperationStatus.Done);
            return storedResult;
        }
        return new StoreResult
        {
            Status = _resultKind == PlainPutKind ? StoreCommandStatus.Applied : StoreCommandStatus.AppliedWithoutResponse,
            Revision = _revision,
            CompactedRevision = compactedRevision,
            IsPlainPut = _resultKind == PlainPutKind,
            NumericResult = (long)(_resultKind switch
            {
                UncachedKeysChangedKind => WriteEffect.Changed,
                UncachedKeysUnchangedKind => WriteEffect.Unchanged,
                _ => WriteEffect.Unknown,
            }),
        };
    }

    public readonly void Write(FieldWriter writer)
    {
        writer.WriteVarint(Sequence);
        if (Sequence == 0)
            return;
        writer.WriteByte(_resultKind);
        if (_resultKind is CachedResponseKind or RejectedKind)
            writer.WriteBytes(_encodedResponse.Span);
        else
            writer.WriteVarint(_revision);
    }

    public static SessionSlot Read(ref FieldReader reader)
    {
        SessionSlot slot = new() { Sequence = reader.ReadVarint(long.MaxValue) };
        if (slot.Sequence == 0)
            return slot;
        slot._resultKind = reader.ReadByte();
        if (slot._resultKind is CachedResponseKind or RejectedKind)
            slot._encodedResponse = reader.ReadBytes();
        else
            slot._revision = reader.ReadVarint(long.MaxValue);
        return slot;
    }

    private static bool ContainsKeyValues(OperationResult response) =>
        response is PutResult { Previous: not null } or DeleteResult { Previous.Count: > 0 } or RangeResult { Items.Count: > 0 }
        || (response is TransactionResult nested && nested.Results.Any(ContainsKeyValues));
}
