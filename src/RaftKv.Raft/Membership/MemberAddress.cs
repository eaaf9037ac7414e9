namespace RaftKv.Raft.Membership;

/// <summary>A member's network address. The protocol replicates the text with the configuration, and does not interpret it.</summary>
/// <param name="Node">The member.</param>
/// <param name="Address">1 to 255 printable ASCII characters without spaces and parentheses.</param>
public readonly record struct MemberAddress(NodeId Node, string Address)
{
    /// <summary>The maximum length of an address.</summary>
    public const int LengthMax = 255;

    /// <summary>Whether a string is a valid address.</summary>
    public static bool IsValid(string? address)
    {
        if (address is not { Length: > 0 and <= LengthMax })
            return false;
        foreach (char c in address)
        {
            if (c is <= ' ' or > '~' or '(' or ')')
                return false;
        }
        return true;
    }

    /// <summary>Returns the member ID and the address, separated by a colon.</summary>
    public override string ToString() => string.Create(System.Globalization.CultureInfo.InvariantCulture, $"{Node}:{Address}");
}
