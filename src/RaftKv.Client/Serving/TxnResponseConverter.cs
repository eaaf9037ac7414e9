using Google.Protobuf.Collections;
using RaftKv.Etcd.Wire;
using RaftKv.Transactions;

namespace RaftKv.Etcd.Services;

/// <summary>Converts a transaction's result to etcd's response. As in etcd, the headers of the inner results contain only the revision.</summary>
internal static class TxnResponseConverter
{
    public static TxnResponse ToResponse(TxnRequest request, TransactionResult result, ResponseHeader header)
    {
        TxnResponse response = new() { Header = header, Succeeded = result.Succeeded };
        RepeatedField<RequestOp> executedOperations = result.Succeeded ? request.Success : request.Failure;
        response.Responses.Capacity = result.Results.Count;
        // All puts have the transaction's revision, so those that return no pair share one message.
        ResponseOp? put = null;
        for (int index = 0; index < result.Results.Count; index++)
        {
            OperationResult operationResult = result.Results[index];
            response.Responses.Add(
                operationResult is PutResult { Previous: null }
                    ? put ??= ToResponse(executedOperations[index], operationResult)
                    : ToResponse(executedOperations[index], operationResult));
        }
        return response;
    }

    private static ResponseOp ToResponse(RequestOp request, OperationResult result)
    {
        ResponseHeader header = new() { Revision = result.Revision };
        return result switch
        {
            PutResult put => new ResponseOp { ResponsePut = EtcdMessageConverter.ToPutResponse(put, header) },
            DeleteResult delete => new ResponseOp { ResponseDeleteRange = EtcdMessageConverter.ToDeleteResponse(delete, header) },
            RangeResult range => new ResponseOp { ResponseRange = EtcdMessageConverter.Range(range, header) },
            TransactionResult nested => new ResponseOp { ResponseTxn = ToResponse(request.RequestTxn, nested, new ResponseHeader()) },
        };
    }
}
