using RaftKv.EtcdFiles.Messages;

namespace RaftKv.EtcdFiles.Log;

/// <summary>
/// Classifies the requests in etcd's log. Up to 3.5, there are two formats: v3, and the older v2, which always encodes all its fields.
/// </summary>
internal static class EtcdRequest
{
    internal const int ClusterVersionSetFieldNumber = 1300;
    internal const int MemberAttributesFieldNumber = 1301;

    private const int V2RequestFieldNumber = 2;

    /// <summary>Classifies an entry's data.</summary>
    public static EtcdRequestKind KindOf(ReadOnlySpan<byte> data)
    {
        if (data.IsEmpty)
            return EtcdRequestKind.None;
        if (TryParseV2Request(data) is { } v2Request)
            return KindOf(v2Request.Method, v2Request.Path);
        ProtoReader fieldReader = new(data);
        while (fieldReader.MoveNext())
        {
            if (fieldReader.FieldNumber is ClusterVersionSetFieldNumber or MemberAttributesFieldNumber)
                return EtcdRequestKind.Membership;
        }
        return EtcdRequestKind.Request;
    }

    /// <summary>Parses a v2 request. Returns null if the data is not one.</summary>
    /// <remarks>Field 5 distinguishes the formats: it is a number only in v2.</remarks>
    internal static V2StoreRequest? TryParseV2Request(ReadOnlySpan<byte> data)
    {
        V2StoreRequest request = new("", "", "");
        bool isV2 = false;
        ProtoReader fieldReader = new(data);
        while (fieldReader.MoveNext())
        {
            switch (fieldReader.FieldNumber)
            {
                case V2RequestFieldNumber when fieldReader.IsLengthDelimited && TryParseV2Request(fieldReader.Bytes) is { } innerRequest:
                    return innerRequest;
                case 2 when fieldReader.IsLengthDelimited && fieldReader.Bytes.Length < 16:
                    request = request with { Method = fieldReader.Text };
                    break;
                case 3 when fieldReader.IsLengthDelimited && fieldReader.Bytes.Length < 4096:
                    request = request with { Path = fieldReader.Text };
                    break;
                case 4 when fieldReader.IsLengthDelimited && fieldReader.Bytes.Length < 65536:
                    request = request with { Value = fieldReader.Text };
                    break;
                case 5 when fieldReader.IsLengthDelimited:
                case > 17:
                    return null;
                case 5:
                    (isV2, request) = (true, request with { IsDirectory = fieldReader.NumberValue != 0 });
                    break;
                // The preconditions on the key's value, index and existence.
                case 6 when !fieldReader.Bytes.IsEmpty:
                case 7 or 8 when fieldReader.NumberValue != 0:
                    request = request with { IsConditional = true };
                    break;
                case 9:
                    request = request with { ExpiresAtUnixNanos = (long)fieldReader.NumberValue };
                    break;
                case 12:
                    request = request with { IsRecursive = fieldReader.NumberValue != 0 };
                    break;
                case 15:
                    request = request with { ExpiryCutoffUnixNanos = (long)fieldReader.NumberValue };
                    break;
            }
        }
        return isV2 && !fieldReader.IsMalformed ? request : null;
    }

    private static EtcdRequestKind KindOf(string method, string path) => method switch
    {
        "QGET" or "GET" or "" => EtcdRequestKind.None,
        _ when path.StartsWith("/0/", StringComparison.Ordinal) => EtcdRequestKind.Membership,
        _ => EtcdRequestKind.OldStore,
    };
}
