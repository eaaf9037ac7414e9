using System.ComponentModel;
using RaftKv.EtcdFiles.Messages;

namespace RaftKv.EtcdFiles.Log;

/// <summary>Tells the requests of the log apart. Up to 3.5 there are two forms of them, and the older one carries its fields always.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class EtcdRequest
{
    internal const int VersionField = 1300;
    internal const int AttributesField = 1301;

    private const int OldFormField = 2;

    /// <summary>What an entry's data asks for.</summary>
    public static EtcdRequestKind KindOf(ReadOnlySpan<byte> data)
    {
        if (data.IsEmpty)
            return EtcdRequestKind.None;
        if (ReadOld(data) is { } old)
            return KindOf(old.Method, old.Path);
        ProtoReader fields = new(data);
        while (fields.MoveNext())
        {
            if (fields.Field is VersionField or AttributesField)
                return EtcdRequestKind.Membership;
        }
        return EtcdRequestKind.Request;
    }

    /// <summary>The request in the older form; null when the data is none.</summary>
    /// <remarks>Field 5 is a number in this form and never one in the other.</remarks>
    internal static OldStoreRequest? ReadOld(ReadOnlySpan<byte> data)
    {
        OldStoreRequest request = new("", "", "");
        bool isOld = false;
        ProtoReader fields = new(data);
        while (fields.MoveNext())
        {
            switch (fields.Field)
            {
                case OldFormField when fields.IsBytes && ReadOld(fields.Bytes) is { } inner:
                    return inner;
                case 2 when fields.IsBytes && fields.Bytes.Length < 16:
                    request = request with { Method = fields.Text };
                    break;
                case 3 when fields.IsBytes && fields.Bytes.Length < 4096:
                    request = request with { Path = fields.Text };
                    break;
                case 4 when fields.IsBytes && fields.Bytes.Length < 65536:
                    request = request with { Value = fields.Text };
                    break;
                case 5 when fields.IsBytes:
                case > 17:
                    return null;
                case 5:
                    (isOld, request) = (true, request with { IsDirectory = fields.Number != 0 });
                    break;
                // The value or the index that the key must have, or that it must be there at all.
                case 6 when !fields.Bytes.IsEmpty:
                case 7 or 8 when fields.Number != 0:
                    request = request with { RequiresKey = true };
                    break;
                case 9:
                    request = request with { Ends = (long)fields.Number };
                    break;
                case 12:
                    request = request with { IsRecursive = fields.Number != 0 };
                    break;
                case 15:
                    request = request with { Time = (long)fields.Number };
                    break;
            }
        }
        return isOld && !fields.IsMalformed ? request : null;
    }

    private static EtcdRequestKind KindOf(string method, string path) => method switch
    {
        "QGET" or "GET" or "" => EtcdRequestKind.None,
        _ when path.StartsWith("/0/", StringComparison.Ordinal) => EtcdRequestKind.Membership,
        _ => EtcdRequestKind.OldStore,
    };
}
