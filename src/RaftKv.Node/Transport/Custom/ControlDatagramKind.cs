namespace RaftKv.Node.Transport;

/// <summary>The first byte of a <see cref="ControlDatagram"/>. The numbers are part of the wire format, and unknown ones are ignored.</summary>
internal enum ControlDatagramKind : byte
{
    /// <summary>The body is a byte of flags and the sender's <see cref="MemberIdentityInfo"/>.</summary>
    Hello = 129,

    /// <summary>The response to a hello, with a body of the same form.</summary>
    Welcome = 130,

    /// <summary>The body is a <see cref="Transport.MembershipRequest"/>.</summary>
    MembershipRequest = 131,

    /// <summary>The body is a <see cref="Transport.MembershipResponse"/>.</summary>
    MembershipResponse = 132,
}
