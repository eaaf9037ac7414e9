using System.Net.Sockets;
using System.Text;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>Why a connection was not established: a text for people, and a code for decisions.</summary>
/// <param name="Text">The reason, for the log.</param>
/// <param name="Code">Its kind.</param>
/// <remarks>The code travels in a frame of its own after the text, because earlier releases compare the whole text and read nothing more.</remarks>
internal sealed record HandshakeRefusal(string Text, RefusalCode Code = RefusalCode.Other)
{
    /// <summary>The prefix of a reason that the peer sent.</summary>
    public const string RemotePrefix = "it refused us: ";

    /// <summary>Whether the other side sent it.</summary>
    public bool IsRemote { get; private init; }

    /// <summary>Whether the other side's system refused the connection, as it does when no process listens.</summary>
    public bool IsPortClosed { get; init; }

    /// <summary>The text without <see cref="RemotePrefix"/>.</summary>
    public string TextWithoutPrefix => IsRemote ? Text[RemotePrefix.Length..] : Text;

    /// <summary>Creates the refusal for a frame that could not be read.</summary>
    public static HandshakeRefusal Of(FrameStatus status) => new(FrameReader.Describe(status), status switch
    {
        FrameStatus.WrongCluster => RefusalCode.WrongCluster,
        FrameStatus.Malformed => RefusalCode.Malformed,
        _ => RefusalCode.Other,
    });

    /// <summary>Creates a refusal without a code, or returns null if the reason is null.</summary>
    public static HandshakeRefusal? Of(string? reason) => reason is null ? null : new HandshakeRefusal(reason);

    /// <summary>
    /// Sends a refusal, if the peer is still connected. The caller then calls <see cref="PeerConnection.LingerBeforeClose"/> and closes the
    /// connection.
    /// </summary>
    public static void Send(PeerConnection connection, WireFormat format, string reason, RefusalCode? code = null)
    {
        FrameBuffer frames = new(format);
        byte[] text = Encoding.UTF8.GetBytes(reason);
        frames.Add(FrameKind.Refusal, text.AsSpan(0, Math.Min(text.Length, HandshakeRequest.BytesMax)));
        if (code is { } refusalCode)
            frames.Add(FrameKind.RefusalCode, [(byte)refusalCode]);
        try
        {
            connection.Send(frames.WrittenMemory.Span);
            connection.HasSentRefusal = true;
        }
        catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException)
        {
            // The peer has gone. The log should show the reason for the refusal, not this error.
        }
    }

    /// <summary>Decodes a refusal's text for the log. Control characters are replaced, so that an untrusted peer cannot forge log lines.</summary>
    public static string DecodeText(byte[] body) =>
        RemotePrefix + string.Concat(Encoding.UTF8.GetString(body).Select(letter => char.IsControl(letter) ? ' ' : letter));

    /// <summary>Reads the rest of a handshake's refusal, whose first frame has arrived.</summary>
    /// <param name="connection">The connection.</param>
    /// <param name="format">The format of the handshake.</param>
    /// <param name="body">The body of the first frame.</param>
    /// <param name="self">This member.</param>
    /// <param name="peer">The member that was dialed, if a specific one was.</param>
    public static HandshakeRefusal Receive(PeerConnection connection, WireFormat format, byte[] body, NodeId self, NodeId peer)
    {
        string text = DecodeText(body);
        return new HandshakeRefusal(text, ReadCode(connection, format) ?? CodeFromLegacyText(text[RemotePrefix.Length..], self, peer))
        {
            IsRemote = true,
        };
    }

    /// <summary>Derives the code from the refusal text of release 4ad1ca47 or an earlier one, which send no code.</summary>
    /// <remarks>Those releases also act on these texts, so this build must keep sending them unchanged.</remarks>
    public static RefusalCode CodeFromLegacyText(string text, NodeId self, NodeId peer) => text switch
    {
        "it does not speak TLS" => RefusalCode.TlsRequired,
        "it has another shared secret" => RefusalCode.WrongSecret,
        "it belongs to another cluster" => RefusalCode.WrongCluster,
        "a frame is malformed" => RefusalCode.Malformed,
        "it did not show that it knows the shared secret" => RefusalCode.SecretMissing,
        "it serves no operators on this port" => RefusalCode.OperatorsNotServed,
        "its cluster has neither a shared secret nor certificates, so it serves no operators" => RefusalCode.Unsecured,
        _ when text == $"it says it is member {self}, which is no other member here" => RefusalCode.NotAPeer,
        _ when text.StartsWith($"two processes say that they are member {self}, ", StringComparison.Ordinal) => RefusalCode.DuplicateMember,
        _ when text.Contains("has an empty data directory and does not belong to the cluster", StringComparison.Ordinal)
            || text.Contains($"member {peer} holds the data of the cluster", StringComparison.Ordinal) => RefusalCode.HasCluster,
        _ => RefusalCode.Other,
    };

    private static RefusalCode? ReadCode(PeerConnection connection, WireFormat format)
    {
        try
        {
            FrameStatus status = FrameReader.Read(connection, format, HandshakeRequest.BytesMax, out FrameKind kind, out byte[] body);
            return (status, kind) == (FrameStatus.Done, FrameKind.RefusalCode) && body is [var code, ..] ? (RefusalCode)code : null;
        }
        catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException)
        {
            // No code follows: earlier releases may reset the connection after the text.
            return null;
        }
    }
}
