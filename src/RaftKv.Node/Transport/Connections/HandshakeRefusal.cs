using System.Net.Sockets;
using System.Text;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>Why a connection was not established: a text for people, and a code for decisions.</summary>
/// <param name="Text">The reason, for the log.</param>
/// <param name="Code">Its kind.</param>
/// <remarks>The code travels in a frame of its own after the text, because earlier releases compare the whole text and read nothing more.</remarks>
internal sealed record HandshakeRefusal(string Text, HandshakeRefusalCode Code = HandshakeRefusalCode.Other)
{
    /// <summary>The prefix of a reason that the peer sent.</summary>
    public const string PeerRefusalTextPrefix = "it refused us: ";

    /// <summary>Whether the other side sent it.</summary>
    public bool WasSentByPeer { get; private init; }

    /// <summary>Whether the other side's system refused the connection, as it does when no process listens.</summary>
    public bool IsPortClosed { get; init; }

    /// <summary>The text without <see cref="PeerRefusalTextPrefix"/>.</summary>
    public string TextWithoutPrefix => WasSentByPeer ? Text[PeerRefusalTextPrefix.Length..] : Text;

    /// <summary>Whether the two sides are protected in different ways, where the code does not say so.</summary>
    public bool IsProtectionMismatch { get; init; }

    /// <summary>The text, followed by what to do if the two sides differ in their protection.</summary>
    public string TextWithAdvice => IsProtectionMismatch || Code is HandshakeRefusalCode.TlsRequired or HandshakeRefusalCode.WrongSecret
        or HandshakeRefusalCode.SecretMissing or HandshakeRefusalCode.CredentialsUnexpected or HandshakeRefusalCode.CertificateMissing
        ? $"{Text}. If it is a member, the two are not protected in the same way. Give all members the same SharedSecret, or certificates"
        : Text;

    /// <summary>Creates the refusal for a frame that could not be read.</summary>
    public static HandshakeRefusal Of(FrameReadStatus status) => new(FrameReader.DescribeFailure(status), status switch
    {
        FrameReadStatus.WrongCluster => HandshakeRefusalCode.WrongCluster,
        FrameReadStatus.Malformed => HandshakeRefusalCode.Malformed,
        _ => HandshakeRefusalCode.Other,
    });

    /// <summary>Creates a refusal without a code, or returns null if the reason is null.</summary>
    public static HandshakeRefusal? Of(string? reason) => reason is null ? null : new HandshakeRefusal(reason);

    /// <summary>
    /// Sends a refusal, if the peer is still connected. The caller then calls <see cref="PeerConnection.LingerBeforeClose"/> and closes the
    /// connection.
    /// </summary>
    public static void Send(PeerConnection connection, WireFormat format, string reason, HandshakeRefusalCode? code = null)
    {
        OutgoingFrameBuffer frames = new(format);
        byte[] text = Encoding.UTF8.GetBytes(reason);
        frames.AddFrame(FrameKind.Refusal, text.AsSpan(0, Math.Min(text.Length, HandshakeRequest.BodyBytesMax)));
        if (code is { } refusalCode)
            frames.AddFrame(FrameKind.RefusalCode, [(byte)refusalCode]);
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
        PeerRefusalTextPrefix + string.Concat(Encoding.UTF8.GetString(body).Select(character => char.IsControl(character) ? ' ' : character));

    /// <summary>Reads the rest of a handshake's refusal, whose first frame has arrived.</summary>
    /// <param name="connection">The connection.</param>
    /// <param name="format">The format of the handshake.</param>
    /// <param name="body">The body of the first frame.</param>
    /// <param name="self">This member.</param>
    /// <param name="peer">The member that was dialed, if a specific one was.</param>
    public static HandshakeRefusal Receive(PeerConnection connection, WireFormat format, byte[] body, NodeId self, NodeId peer)
    {
        string text = DecodeText(body);
        return new HandshakeRefusal(text, ReadCode(connection, format) ?? CodeFromLegacyText(text[PeerRefusalTextPrefix.Length..], self, peer))
        {
            WasSentByPeer = true,
        };
    }

    /// <summary>Derives the code from the refusal text of release 0.1, which sends no code.</summary>
    /// <remarks>Those releases also act on these texts, so this build must keep sending them unchanged.</remarks>
    public static HandshakeRefusalCode CodeFromLegacyText(string text, NodeId self, NodeId peer) => text switch
    {
        "it does not speak TLS" => HandshakeRefusalCode.TlsRequired,
        "it has another shared secret" => HandshakeRefusalCode.WrongSecret,
        "it belongs to another cluster" => HandshakeRefusalCode.WrongCluster,
        "a frame is malformed" => HandshakeRefusalCode.Malformed,
        "it did not show that it knows the shared secret" => HandshakeRefusalCode.SecretMissing,
        "it serves no operators on this port" => HandshakeRefusalCode.OperatorsNotServed,
        "its cluster has neither a shared secret nor certificates, so it serves no operators" => HandshakeRefusalCode.Unsecured,
        _ when text == $"it says it is member {self}, which is no other member here" => HandshakeRefusalCode.NotAPeer,
        _ when text.StartsWith($"two processes say that they are member {self}, ", StringComparison.Ordinal) => HandshakeRefusalCode.DuplicateMember,
        _ when text.Contains("has an empty data directory and does not belong to the cluster", StringComparison.Ordinal)
            || text.Contains($"member {peer} holds the data of the cluster", StringComparison.Ordinal) => HandshakeRefusalCode.HasCluster,
        _ => HandshakeRefusalCode.Other,
    };

    private static HandshakeRefusalCode? ReadCode(PeerConnection connection, WireFormat format)
    {
        try
        {
            FrameReadStatus status = FrameReader.Read(connection, format, HandshakeRequest.BodyBytesMax, out FrameKind kind, out byte[] body);
            return (status, kind) == (FrameReadStatus.Done, FrameKind.RefusalCode) && body is [var code, ..] ? (HandshakeRefusalCode)code : null;
        }
        catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException)
        {
            // No code follows: earlier releases may reset the connection after the text.
            return null;
        }
    }
}
