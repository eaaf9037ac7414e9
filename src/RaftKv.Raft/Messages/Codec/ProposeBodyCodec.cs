namespace RaftKv.Raft.Messages;

/// <summary>Encodes and decodes the bodies of forwarded proposals and their responses.</summary>
internal static class ProposeBodyCodec
{
    private const int FixedFieldsBytes = sizeof(long) + sizeof(int);
    private const int ProposalBytesMin = sizeof(long) + sizeof(int);
    private const int BytesPerResult = 4 * sizeof(long) + sizeof(byte);

    public static int Measure(ProposeRequest request)
    {
        int encodedSize = FixedFieldsBytes;
        foreach (ref readonly Proposal proposal in request.Proposals.Span)
            encodedSize = checked(encodedSize + ProposalBytesMin + proposal.Payload.Length);
        return encodedSize;
    }

    public static int Measure(ProposeResponse response) => checked(FixedFieldsBytes + response.Results.Length * BytesPerResult);

    public static void Write(ProposeRequest request, ref RaftWireWriter writer)
    {
        writer.WriteInt64(request.Session);
        writer.WriteCount(request.Proposals.Length);
        foreach (ref readonly Proposal proposal in request.Proposals.Span)
        {
            writer.WriteInt64(proposal.RequestId);
            writer.WriteLengthPrefixedBytes(proposal.Payload.Span);
        }
    }

    public static void Write(ProposeResponse response, ref RaftWireWriter writer)
    {
        writer.WriteInt64(response.Session);
        writer.WriteCount(response.Results.Length);
        foreach (ref readonly ProposalResult result in response.Results.Span)
        {
            writer.WriteInt64(result.RequestId);
            writer.WriteByte((byte)result.Status);
            writer.WriteLogPosition(result.Position);
            writer.WriteInt64(result.Leader.Value);
        }
    }

    public static ProposeRequest ReadRequest(MessageHeader header, ref RaftWireReader reader)
    {
        long sessionId = reader.ReadInt64();
        Proposal[] proposals = new Proposal[reader.ReadCount(ProposalBytesMin)];
        for (int i = 0; i < proposals.Length; i++)
            proposals[i] = new Proposal(reader.ReadInt64(), reader.ReadLengthPrefixedBytes());
        return new ProposeRequest
        {
            Header = header,
            Session = sessionId,
            Proposals = proposals,
        };
    }

    public static ProposeResponse ReadResponse(MessageHeader header, ref RaftWireReader reader)
    {
        long sessionId = reader.ReadInt64();
        ProposalResult[] results = new ProposalResult[reader.ReadCount(BytesPerResult)];
        for (int i = 0; i < results.Length; i++)
        {
            results[i] = new ProposalResult(
                reader.ReadInt64(), (ProposeStatus)reader.ReadByte(), reader.ReadLogPosition(), new NodeId(reader.ReadInt64()));
        }
        return new ProposeResponse
        {
            Header = header,
            Session = sessionId,
            Results = results,
        };
    }
}
