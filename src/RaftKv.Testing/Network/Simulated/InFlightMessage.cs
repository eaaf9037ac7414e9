using RaftKv.Raft;

namespace RaftKv.Testing.Network;

/// <summary>One encoded message in flight. The object is reused after the message arrives or is lost.</summary>
internal sealed class InFlightMessage
{
    private byte[] _bytes = new byte[256];
    private int _length;

    public InFlightMessage(Action<InFlightMessage> onArrival) => ArrivalCallback = () => onArrival(this);

    public NodeId From { get; private set; }

    public NodeId To { get; private set; }

    public ReadOnlySpan<byte> Bytes => _bytes.AsSpan(0, _length);

    /// <summary>The arrival callback. It is created once, so that scheduling a message allocates nothing.</summary>
    public Action ArrivalCallback { get; }

    public void SetContent(NodeId from, NodeId to, ReadOnlySpan<byte> bytes)
    {
        (From, To, _length) = (from, to, bytes.Length);
        if (_bytes.Length < _length)
            _bytes = new byte[_length * 2];
        bytes.CopyTo(_bytes);
    }
}
