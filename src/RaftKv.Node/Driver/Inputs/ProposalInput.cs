using RaftKv.Node.Limits;
using RaftKv.Node.Persistence;
using RaftKv.Raft;

namespace RaftKv.Node.Driver.Inputs;

/// <summary>A request to replicate a command and return its result.</summary>
internal abstract class ProposalInput : RequestInput
{
    /// <summary>Copies a command, so that the caller may reuse its bytes.</summary>
    /// <param name="payload">The command.</param>
    /// <param name="pool">
    /// The pool for the copy's buffer, or null to allocate one. Pass a pool only if the state machine does not retain commands.
    /// </param>
    protected ProposalInput(ReadOnlySpan<byte> payload, EnvelopePool? pool = null) => CopyPayload(payload, pool);

    /// <summary>Creates an instance without a command, for <see cref="Reset"/>.</summary>
    private protected ProposalInput()
    {
    }

    /// <summary>Reuses this object for another proposal. Nothing may still refer to the previous one.</summary>
    private protected void Reset(ReadOnlySpan<byte> payload, EnvelopePool? pool)
    {
        Reset();
        (RequestId, LastSentInTerm, WasForwardedTwice) = (0, Term.Zero, false);
        CopyPayload(payload, pool);
    }

    /// <summary>Drops the reference to the command.</summary>
    private protected void ClearEnvelope() => (Envelope, RentedBuffer) = (default, null);

    private void CopyPayload(ReadOnlySpan<byte> payload, EnvelopePool? pool)
    {
        int length = CommandEnvelopeCodec.HeaderBytes + payload.Length;
        byte[]? rentedBuffer = pool?.Rent(length);
        RentedBuffer = rentedBuffer is null ? null : (pool!, rentedBuffer);
        Envelope = CommandEnvelopeCodec.CopyPayloadAfterHeader(payload, rentedBuffer ?? GC.AllocateUninitializedArray<byte>(length));
    }

    /// <summary>The size of the command including its envelope.</summary>
    internal int EnvelopeBytes => Envelope.Length;

    /// <summary>The command in its envelope. The header is written when the driver assigns the request ID.</summary>
    internal Memory<byte> Envelope { get; private set; }

    /// <summary>The envelope's buffer and the pool that it returns to, or null if it is left to the garbage collector.</summary>
    internal (EnvelopePool Pool, byte[] Memory)? RentedBuffer { get; private set; }

    /// <summary>Whether the caller needs no result, so that the proposal may complete as soon as this member knows that it is committed.</summary>
    internal virtual bool CompletesOnCommit => false;

    internal long RequestId { get; set; }

    /// <summary>
    /// The latest term in which the proposal may have been appended, or zero if it is certainly in no log. Once an entry of a later term is applied
    /// here before the proposal, the proposal can never be committed.
    /// </summary>
    internal Term LastSentInTerm { get; set; }

    /// <summary>The tick at which the core accepted the proposal in <see cref="LastSentInTerm"/>.</summary>
    internal long SentAtTick { get; set; }

    /// <summary>Whether the proposal was forwarded twice in the same term, so that a rejection may apply only to the second copy.</summary>
    internal bool WasForwardedTwice { get; set; }

    /// <summary>Called once, on the driver's thread, with the state machine's result. Must not call back into the driver.</summary>
    protected internal abstract void Succeed(CommandResult result);

    /// <summary>Lets the proposal count in its admission window even after it has failed. Returns null if it has no window.</summary>
    internal virtual AdmissionQueue.TimedOutWrite? KeepInWindow() => null;

    /// <summary>Passes ownership of the buffer to the log, which may or may not return it to the pool.</summary>
    internal void TransferBufferToLog() => RentedBuffer = null;

    /// <summary>Copies the command to a new buffer, because the log may still refer to the old one, which must never change.</summary>
    internal void CopyEnvelopeToNewBuffer()
    {
        Envelope = CommandEnvelopeCodec.CopyPayloadAfterHeader(Envelope.Span[CommandEnvelopeCodec.HeaderBytes..], new byte[Envelope.Length]);
        RentedBuffer = null;
    }
}
