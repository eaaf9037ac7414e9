using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>The response to an accepted hello, with the negotiated version and features.</summary>
/// <param name="Version">The highest version that both sides support.</param>
/// <param name="Features">The features offered in the hello that the acceptor supports too.</param>
/// <param name="Formats">The log formats that the acceptor's build supports.</param>
/// <param name="Statement">The acceptor's statement about its process and its directory, or null if its build sends none.</param>
/// <remarks>
/// <c>version: 1 byte, features: 1 byte, formats: 8 bytes</c> (<see cref="FormatsField"/>), then the <see cref="MemberStatement"/>. Earlier builds
/// omit one or both of the last two. Trailing bytes are ignored, so that later versions can append fields.
/// </remarks>
internal readonly record struct Welcome(byte Version, byte Features, LogFormatRange Formats, MemberStatement? Statement = null)
{
    private const int BodyBytes = 2;

    public byte[] Encode()
    {
        byte[] body = new byte[BodyBytes + FormatsField.Bytes + MemberStatement.BytesOf(Statement)];
        (body[0], body[1]) = (Version, Features);
        FormatsField.Write(body.AsSpan(BodyBytes), Formats);
        MemberStatement.Write(body.AsSpan(BodyBytes + FormatsField.Bytes), Statement);
        return body;
    }

    /// <summary>Returns null if the body is malformed or has a version that this node does not support.</summary>
    public static Welcome? Decode(ReadOnlySpan<byte> body)
    {
        if (body.Length < BodyBytes || body[0] is < WireFormat.VersionMin or > WireFormat.VersionMax)
            return null;
        ReadOnlySpan<byte> rest = body[BodyBytes..];
        return FormatsField.Read(rest) is { } formats
            && MemberStatement.TryRead(rest.IsEmpty ? rest : rest[FormatsField.Bytes..], out MemberStatement? statement)
                ? new Welcome(body[0], body[1], formats, statement)
                : null;
    }
}
