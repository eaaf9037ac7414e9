using Google.Protobuf;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Stored;
using Kind = RaftKv.Etcd.Wire.Permission.Types.Type;

namespace RaftKv.Etcd.Users;

/// <summary>Checks whether the combined permissions of a user's roles cover a range of keys.</summary>
internal static class KeyPermissionChecker
{
    /// <summary>The order of keys.</summary>
    public static readonly IComparer<ByteString> BytewiseComparer =
        Comparer<ByteString>.Create(static (left, right) => left.Span.SequenceCompareTo(right.Span));

    private static readonly ByteString UnboundedRangeEnd = ByteString.CopyFrom(0);

    /// <summary>Whether a user has a permission for a range of keys.</summary>
    public static bool IsAllowed(AuthData data, User user, Kind requiredKind, ByteString key, ByteString rangeEnd)
    {
        IEnumerable<Role> roles = user.Roles.Select(role => AuthStore.FindRole(data, role)).OfType<Role>();
        return user.Roles.Contains(AuthStore.RootName) || CoversRange(roles.SelectMany(role => role.KeyPermission), requiredKind, key, rangeEnd);
    }

    /// <param name="grantedPermissions">What the roles allow.</param>
    /// <param name="requiredKind">Reading or writing.</param>
    /// <param name="key">The first key.</param>
    /// <param name="rangeEnd">As in a request: empty for one key, one zero byte for no end.</param>
    public static bool CoversRange(IEnumerable<Permission> grantedPermissions, Kind requiredKind, ByteString key, ByteString rangeEnd)
    {
        // The start of the part that is not covered yet.
        byte[]? uncoveredStart = key.ToByteArray();
        byte[]? end = ExclusiveEnd(key, rangeEnd);
        foreach (Permission permission in grantedPermissions.Where(
            permission => permission.PermType == requiredKind || permission.PermType == Kind.Readwrite)
            .OrderBy(permission => permission.Key, BytewiseComparer))
        {
            if (permission.Key.Span.SequenceCompareTo(uncoveredStart) > 0)
                return false;
            byte[]? grantEnd = ExclusiveEnd(permission.Key, permission.RangeEnd);
            if (grantEnd is null)
                return true;
            if (grantEnd.AsSpan().SequenceCompareTo(uncoveredStart) > 0)
                uncoveredStart = grantEnd;
            if (end is not null && uncoveredStart.AsSpan().SequenceCompareTo(end) >= 0)
                return true;
        }
        return false;
    }

    /// <summary>Whether a key and a range end form a valid range. Permissions can be granted only for valid ranges.</summary>
    public static bool IsValidRange(ByteString key, ByteString rangeEnd) =>
        !key.IsEmpty && (rangeEnd.IsEmpty || rangeEnd == UnboundedRangeEnd || key.Span.SequenceCompareTo(rangeEnd.Span) < 0);

    private static byte[]? ExclusiveEnd(ByteString key, ByteString rangeEnd)
    {
        if (rangeEnd.IsEmpty)
            return [.. key.Span, 0];
        return rangeEnd == UnboundedRangeEnd ? null : rangeEnd.ToByteArray();
    }
}
